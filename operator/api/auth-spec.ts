// spec.auth of EtcdLikeCluster: whether clients must authenticate, and the user that the operator authenticates as.
import { nonEmptyName } from "./fields.ts";
import { boolean, integer, object, oneOf, optional, string } from "./schema.ts";

/** References a password Secret. `passwordKey` must start with "etcd", so that it cannot expose unrelated passwords. */
export const credentialsRef = (description: string) =>
  object(
    {
      name: nonEmptyName("Name of the Secret."),
      passwordKey: optional(
        string({
          description:
            "Key that holds the password of root, such as etcd-root-password, for a Secret that does " +
            "not have the keys username and password. It must start with etcd.",
          maxLength: 253,
          pattern: "^etcd[-._a-zA-Z0-9]*$",
        }),
      ),
    },
    { description },
  );

const jwt = object(
  {
    secretName: nonEmptyName("Name of a Secret in the same namespace with the private key."),
    key: string({
      description: "Key of the private key in the Secret. It must start with jwt. Defaults to jwt-token.pem.",
      maxLength: 253,
      pattern: "^jwt[-._a-zA-Z0-9]*$",
      default: "jwt-token.pem",
    }),
    signMethod: oneOf(
      ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"],
      {
        description: "Signing algorithm. Defaults to RS256.",
        default: "RS256",
      },
    ),
    ttlSeconds: integer({
      description: "Lifetime of a token, in seconds. Defaults to 600.",
      minimum: 1,
      maximum: 31_536_000,
      default: 600,
    }),
  },
  {
    description:
      "Makes members issue JWTs, which stay valid when a member restarts, instead of simple tokens " +
      "(--auth-token). Changing it triggers a rolling update.",
  },
);

export const authSpec = object(
  {
    enabled: optional(
      boolean({
        description:
          "Whether clients must authenticate. The operator enables or disables authentication without " +
          "restarting members. If unset, the operator leaves the cluster's current setting unchanged.",
      }),
    ),
    credentialsSecretRef: optional(
      credentialsRef(
        "Secret in the same namespace with the keys username and password of a user that has the root " +
          "role. If enabled is true, the user must be root: the operator sets root's password from this " +
          "Secret and updates it when the Secret changes. If unset and enabled is true, the operator " +
          "creates the Secret NAME-root-login with a random password, where NAME is the name of the " +
          "cluster.",
      ),
    ),
    jwt: optional(jwt),
    tokenTtlSeconds: optional(
      integer({
        description:
          "Idle time after which an auth token expires, in seconds (--auth-token-ttl). Defaults to 300. Changing it triggers " +
          "a rolling update.",
        minimum: 1,
        maximum: 2_592_000,
      }),
    ),
  },
  {
    description:
      "Client authentication and the root password. Declare other users and roles with EtcdLikeUser " +
      "and EtcdLikeRole objects.",
  },
);
