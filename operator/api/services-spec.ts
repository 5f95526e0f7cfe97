// spec.services of EtcdLikeCluster: the Services through which clients reach the members.
import { dnsLabel, shortString, stringMap } from "./fields.ts";
import { type Infer, integer, list, object, oneOf, optional } from "./schema.ts";

const ordinals = object(
  {
    prefix: dnsLabel("Start of the host names, usually the name of the StatefulSet that had them."),
    count: optional(
      integer({ description: "Number of host names. Defaults to spec.replicas.", minimum: 1, maximum: 9 }),
    ),
  },
  {
    description:
      "Makes the Service headless, with the host names PREFIX-0.SERVICE, PREFIX-1.SERVICE and so on, as " +
      "a StatefulSet has. Each leads to a ready voter, also while a member is being replaced.",
    rules: [{ rule: "size(self.prefix) <= 61", message: "prefix must have at most 61 characters" }],
  },
);

const alias = object(
  {
    name: dnsLabel("Name of the Service. The members' client certificates of source Auto include it."),
    port: integer({
      description: "Port of the Service. Defaults to 2379.",
      minimum: 1,
      maximum: 65_535,
      default: 2379,
    }),
    type: optional(
      oneOf(["ClusterIP", "NodePort", "LoadBalancer"], {
        description:
          "Type of the Service. If unset, it is ClusterIP, or the type that a Service had when it was taken over.",
      }),
    ),
    labels: optional(stringMap("Additional labels for the Service.")),
    annotations: optional(stringMap("Annotations for the Service.")),
    ordinals: optional(ordinals),
  },
  {
    description: "One further Service.",
    rules: [
      {
        rule: "!has(self.ordinals) || (self.port == 2379 && !has(self.type))",
        message: "a Service with ordinals is headless, so it has no type and its port is 2379",
      },
      {
        rule: "has(self.ordinals) == has(oldSelf.ordinals)",
        message: "a Service cannot change between headless and not: remove the entry first",
      },
    ],
  },
);

export type Alias = Infer<typeof alias>;

export const servicesSpec = object(
  {
    client: object(
      {
        type: oneOf(["ClusterIP", "NodePort", "LoadBalancer"], {
          description: "Type of the client Service. Defaults to ClusterIP.",
          default: "ClusterIP",
        }),
        labels: optional(stringMap("Additional labels for the client Service.")),
        annotations: optional(stringMap("Annotations for the client Service.")),
        ipFamilyPolicy: optional(
          oneOf(["SingleStack", "PreferDualStack", "RequireDualStack"], {
            description: "IP family policy of the client Service (spec.ipFamilyPolicy of a Service).",
          }),
        ),
        loadBalancerClass: optional(
          shortString(
            "Load balancer implementation for a client Service of type LoadBalancer " +
              "(spec.loadBalancerClass of a Service).",
          ),
        ),
        trafficDistribution: optional(
          oneOf(["PreferClose", "PreferSameZone"], {
            description:
              "Routes each client to a member in its own zone, if there is one (spec.trafficDistribution of a " +
              "Service). PreferClose needs Kubernetes 1.31, and its newer name PreferSameZone 1.34.",
          }),
        ),
        externalTrafficPolicy: optional(
          oneOf(["Cluster", "Local"], {
            description:
              "Whether the client Service routes external traffic to all members (Cluster) or only to those " +
              "on the receiving node (Local), as spec.externalTrafficPolicy of a Service does.",
          }),
        ),
      },
      {
        description:
          "The client Service, NAME-client, where NAME is the name of the cluster. It routes only to " +
          "voting members.",
        default: {},
      },
    ),
    aliases: optional(
      list(alias, {
        description:
          "Further Services that lead to the members, so that applications can keep the names that they " +
          "use today. Removing an entry deletes its Service.",
        maxItems: 8,
        keys: ["name"],
      }),
    ),
  },
  { description: "Settings for the Services that the operator creates for the cluster.", default: {} },
);
