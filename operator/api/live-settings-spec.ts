// spec.prefixQuotas and spec.leadership of EtcdLikeCluster: the settings that members reload without a restart.
import { int64, nonEmptyName } from "./fields.ts";
import { list, object, optional, quantity, string } from "./schema.ts";

/** Printable ASCII except * and backslash. A member must be able to parse every list that the API server accepts. */
const plain = "[ -)+-\\[\\]-~]*";

export const prefixQuotasSpec = list(
  object(
    {
      prefix: string({
        description:
          "The key prefix. With */ in it, as in /tenants/*/, the limits apply to each name in that place separately.",
        minLength: 1,
        maxLength: 256,
        pattern: `^${plain}(\\*/${plain})?$`,
      }),
      bytes: optional(
        quantity({ description: "Maximum size of the current keys and values, such as 100Mi." }),
      ),
      keys: optional(int64("Maximum number of keys.")),
    },
    {
      description: "One quota.",
      rules: [{ rule: "has(self.bytes) || has(self.keys)", message: "set bytes, keys or both" }],
    },
  ),
  {
    description:
      "Storage limits for key prefixes. Members reject a write that would grow a prefix beyond its limit. " +
      "A change restarts no member.",
    maxItems: 500,
    keys: ["prefix"],
    rules: [
      {
        rule: "self.filter(one, one.prefix.contains('*')).size() <= 16",
        message: "at most 16 prefixes may contain *",
      },
    ],
  },
);

export const leadershipSpec = object(
  {
    preferredZones: list(nonEmptyName("A value of the node label topology.kubernetes.io/zone."), {
      description:
        "The zones in which the leader should be, best first. A member in another zone leads only while no " +
        "better one is healthy.",
      maxItems: 9,
    }),
  },
  {
    description: "Placement of the leader. A change restarts no member.",
  },
);
