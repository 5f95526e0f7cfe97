// spec.auditLog of EtcdLikeCluster.
import { boolean, list, object, optional, string } from "./schema.ts";

export const auditLogSpec = object(
  {
    enabled: boolean({
      description:
        "Whether each member writes one JSON line to its standard output for each write, login, rejection and " +
        "administrative request that it receives. Defaults to false.",
      default: false,
    }),
    reads: optional(boolean({ description: "Whether reads and watches are logged too. Defaults to false." })),
    prefixes: optional(
      list(
        string({
          description: "A key prefix. It is matched literally, and must not contain *.",
          minLength: 1,
          maxLength: 256,
          pattern: "^[^*]*$",
        }),
        {
          description:
            "If set, reads and writes are logged only if they touch a key with one of these prefixes. Logins, " +
            "leases and administrative requests are always logged.",
          maxItems: 100,
        },
      ),
    ),
  },
  {
    description: "The members' audit log. A change triggers a rolling update.",
  },
);
