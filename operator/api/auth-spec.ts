// spec.auth of EtcdLikeCluster: whether clients must authenticate, and the user that the operator authenticates as.
import { boolean, integer, object, optional, string } from "./schema.ts";

export const secretRef = (description: string) =>
  object(
    { name: string({ description: "Name of the Secret.", minLength: 1, maxLength: 253 }) },
    { description },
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
      secretRef(
        "Secret in the same namespace with the keys username and password of a user that has the root " +
          "role. If enabled is true, the user must be root: the operator sets root's password from this " +
          "Secret and updates it when the Secret changes. If unset and enabled is true, the operator " +
          "creates the Secret NAME-root-login with a random password, where NAME is the name of the " +
          "cluster.",
      ),
    ),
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
