// EtcdLikeUser and EtcdLikeRole: users and roles inside a cluster, each an object of its own, so that teams declare
// theirs without a right to change the cluster.
import { secretRef } from "./auth-spec.ts";
import { bindingStatus } from "./binding.ts";
import { conditions } from "./conditions.ts";
import { boolean, type Infer, integer, list, object, oneOf, optional, string } from "./schema.ts";

const clusterRef = object(
  { name: string({ description: "Name of the EtcdLikeCluster.", minLength: 1, maxLength: 253 }) },
  { description: "The cluster, in the same namespace." },
);

const storedName = (description: string) => optional(string({ description, minLength: 1, maxLength: 253 }));
const adopt = (what: string) =>
  boolean({
    description: `Whether a ${what} of this name that is in the cluster already is taken over. Otherwise it stays as it is.`,
    default: false,
  });
const key = (description: string) => string({ description, maxLength: 1_024 });

const permission = object(
  {
    access: oneOf(["Read", "Write", "ReadWrite"], { description: "What may be done with the keys." }),
    key: optional(key("This key alone.")),
    prefix: optional(key("All keys that begin with this; all keys when it is empty.")),
    range: optional(
      object(
        {
          from: key("The first key."),
          to: optional(key("The first key that is not in the range. Without it the range has no end.")),
        },
        { description: "All keys from one up to another, in the order of their bytes." },
      ),
    ),
  },
  {
    description: "What may be done with some keys.",
    rules: [
      {
        rule: "(has(self.key) ? 1 : 0) + (has(self.prefix) ? 1 : 0) + (has(self.range) ? 1 : 0) == 1",
        message: "exactly one of key, prefix and range is given",
      },
      { rule: "!has(self.key) || size(self.key) > 0", message: "a key is not empty" },
      {
        rule: "!has(self.range) || !has(self.range.to) || self.range.from < self.range.to",
        message: "range.from comes before range.to",
      },
    ],
  },
);

export type DeclaredPermission = Infer<typeof permission>;

export const roleSpec = object(
  {
    clusterRef,
    name: storedName("Name of the role in the cluster; the name of this object when absent."),
    permissions: list(permission, {
      description: "What users with this role may do. Other permissions of the role are revoked.",
      maxItems: 100,
      default: [],
    }),
    adopt: adopt("role"),
  },
  { description: "The role as it should be." },
);

export type RoleSpec = Infer<typeof roleSpec>;

export const userSpec = object(
  {
    clusterRef,
    name: storedName("Name that the user signs in with; the name of this object when absent."),
    roles: list(string({ description: "Name of a role.", minLength: 1, maxLength: 253 }), {
      description:
        "Roles of the user, each declared by an EtcdLikeRole of the same cluster. Other roles are revoked.",
      maxItems: 50,
      default: [],
    }),
    authentication: oneOf(["Password", "Certificate"], {
      description:
        "Certificate: the user has no password, and signs in with a certificate whose common name is the user's.",
      default: "Password",
    }),
    passwordSecretRef: optional(
      secretRef(
        "A Secret of the same namespace with the keys username, which is the user's name, and password. The operator follows its changes. When absent, the operator makes NAME-login with a random password.",
      ),
    ),
    adopt: adopt("user"),
  },
  {
    description: "The user as it should be.",
    rules: [
      {
        rule: "self.authentication == oldSelf.authentication",
        message: "authentication cannot change; create another user",
      },
      {
        rule: "self.authentication == 'Password' || !has(self.passwordSecretRef)",
        message: "a user with authentication Certificate has no password",
      },
    ],
  },
);

export type UserSpec = Infer<typeof userSpec>;

const observedGeneration = optional(
  integer({
    description: "metadata.generation this status was made from.",
    minimum: 0,
    format: "int64",
  }),
);

/** They say that it is the operator's, even if the status of the cluster forgets it. */
const place = {
  clusterId: optional(string({ description: "Id of the cluster that has it.", maxLength: 16 })),
  name: optional(string({ description: "Its name there.", maxLength: 253 })),
} as const;

export const roleStatus = object(
  { observedGeneration, ...place, conditions: optional(conditions) },
  { description: "The role as it is." },
);

export const userStatus = object(
  {
    observedGeneration,
    ...place,
    secretName: optional(string({ description: "The Secret with the password.", maxLength: 253 })),
    binding: optional(bindingStatus),
    conditions: optional(conditions),
  },
  { description: "The user as it is." },
);

export type AccountStatus = Infer<typeof userStatus>;
