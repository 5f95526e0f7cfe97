// EtcdLikeUser and EtcdLikeRole: the users and roles inside a cluster. Each is a separate object, so that teams can declare
// theirs without the RBAC permission to change the cluster.
import { bindingStatus } from "./binding.ts";
import { conditions } from "./conditions.ts";
import { clusterRefWith, nonEmptyName, observedGeneration, secretRef, shortString } from "./fields.ts";
import { boolean, type Infer, list, object, oneOf, optional, string } from "./schema.ts";

const clusterRef = clusterRefWith(
  "The EtcdLikeCluster that this object belongs to. It must be in the same namespace.",
);

const adopt = (what: string) =>
  boolean({
    description:
      `Whether to take over a ${what} with this name that already exists in the cluster. If false ` +
      `(the default), the existing ${what} is left unchanged and the Ready condition reports ` +
      "NameTaken.",
    default: false,
  });
const key = (description: string) => string({ description, maxLength: 1_024 });

const permission = object(
  {
    access: oneOf(["Read", "Write", "ReadWrite"], {
      description: "Type of access that is granted: Read, Write or ReadWrite.",
    }),
    key: optional(key("Grants access to this single key.")),
    prefix: optional(key("Grants access to all keys with this prefix. An empty prefix matches all keys.")),
    range: optional(
      object(
        {
          from: key("First key of the range (inclusive)."),
          to: optional(key("End of the range (exclusive). If unset, the range has no upper bound.")),
        },
        { description: "Grants access to a range of keys, in byte order." },
      ),
    ),
  },
  {
    description: "A permission on a key, a prefix or a range. Set exactly one of key, prefix and range.",
    rules: [
      {
        rule: "(has(self.key) ? 1 : 0) + (has(self.prefix) ? 1 : 0) + (has(self.range) ? 1 : 0) == 1",
        message: "exactly one of key, prefix and range must be set",
      },
      { rule: "!has(self.key) || size(self.key) > 0", message: "key must not be empty" },
      {
        rule: "!has(self.range) || !has(self.range.to) || self.range.from < self.range.to",
        message: "range.from must be less than range.to",
      },
    ],
  },
);

export type DeclaredPermission = Infer<typeof permission>;

export const roleSpec = object(
  {
    clusterRef,
    name: optional(nonEmptyName("Name of the role in the cluster. Defaults to metadata.name.")),
    permissions: list(permission, {
      description:
        "Permissions that the role grants. The operator revokes any permission of the role that is not " +
        "listed here.",
      maxItems: 100,
      default: [],
    }),
    adopt: adopt("role"),
  },
  { description: "Desired state of the role." },
);

export type RoleSpec = Infer<typeof roleSpec>;

export const userSpec = object(
  {
    clusterRef,
    name: optional(nonEmptyName("User name that clients authenticate with. Defaults to metadata.name.")),
    roles: list(nonEmptyName("Name of a role."), {
      description:
        "Roles granted to the user. Each must be declared by an EtcdLikeRole of the same cluster. The " +
        "operator revokes any role of the user that is not listed here.",
      maxItems: 50,
      default: [],
    }),
    authentication: oneOf(["Password", "Certificate"], {
      description:
        "How the user authenticates. Password (the default): with a password from a Secret. " +
        "Certificate: the user has no password and presents a client certificate whose common name " +
        "(CN) is the user name. Immutable.",
      default: "Password",
    }),
    passwordSecretRef: optional(
      secretRef(
        "Secret in the same namespace with the keys username (which must match the user name) and " +
          "password. When the Secret changes, the operator updates the password. If unset, the operator " +
          "creates the Secret NAME-login with a random password, where NAME is the name of this object.",
      ),
    ),
    adopt: adopt("user"),
  },
  {
    description: "Desired state of the user.",
    rules: [
      {
        rule: "self.authentication == oldSelf.authentication",
        message: "authentication is immutable; create another user",
      },
      {
        rule: "self.authentication == 'Password' || !has(self.passwordSecretRef)",
        message: "passwordSecretRef must not be set when authentication is Certificate",
      },
    ],
  },
);

export type UserSpec = Infer<typeof userSpec>;

/** Status fields that mark a user or role as operator-managed, even if the cluster's status.accounts is lost. */
const ownership = {
  clusterId: optional(
    string({ description: "ID of the cluster that holds this user or role, in hexadecimal.", maxLength: 16 }),
  ),
  name: optional(shortString("Name of this user or role in the cluster.")),
} as const;

export const roleStatus = object(
  { observedGeneration, ...ownership, conditions: optional(conditions) },
  { description: "Observed state of the role." },
);

export const userStatus = object(
  {
    observedGeneration,
    ...ownership,
    secretName: optional(shortString("Name of the Secret that holds the user's password.")),
    binding: optional(bindingStatus),
    hasBindingSecret: optional(
      boolean({
        description:
          "Whether the operator has created the binding Secret. It then corrects that Secret even if another " +
          "writer removes its labels and owner.",
      }),
    ),
    conditions: optional(conditions),
  },
  { description: "Observed state of the user." },
);

export type AccountStatus = Infer<typeof userStatus>;
