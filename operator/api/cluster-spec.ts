// The spec of EtcdLikeCluster.

import type * as k8s from "../lib/manifests.ts";
import { auditLogSpec } from "./audit-log-spec.ts";
import { authSpec } from "./auth-spec.ts";
import { backupSpec } from "./backup-spec.ts";
import { bootstrapSpec } from "./bootstrap-spec.ts";
import { thresholds } from "./defrag.ts";
import { shortString, stringMap } from "./fields.ts";
import { leadershipSpec, prefixQuotasSpec } from "./live-settings-spec.ts";
import { optionsSpec } from "./options-spec.ts";
import {
  boolean,
  type Infer,
  integer,
  list,
  object,
  oneOf,
  optional,
  quantity,
  string,
  unvalidated,
} from "./schema.ts";
import { servicesSpec } from "./services-spec.ts";
import { templateSpec } from "./template-spec.ts";
import { tlsSpec } from "./tls-spec.ts";

/** The default spec.version. The API server stores it in the object, so upgrading the operator does not change it. */
export const defaultVersion = "0.7.0";

const replicasMax = 9;

const image = object(
  {
    repository: optional(
      string({
        description:
          "Image repository, without a tag. Defaults to the member image that the operator is configured " +
          "with. If the chart value memberImage.allowedRepositories is set, it must allow this " +
          "repository.",
        minLength: 1,
        maxLength: 255,
      }),
    ),
    digest: optional(
      string({
        description:
          "Image digest (sha256:...) to use instead of the tag. spec.version must still state the " +
          "version that the image contains.",
        maxLength: 71,
        pattern: "^sha256:[0-9a-f]{64}$",
      }),
    ),
    pullPolicy: oneOf(["Always", "IfNotPresent", "Never"], {
      description: "Image pull policy of the member containers. Defaults to IfNotPresent.",
      default: "IfNotPresent",
    }),
    pullSecrets: optional(
      list(shortString("Name of a Secret."), {
        description: "Names of image pull Secrets in the same namespace.",
        maxItems: 8,
      }),
    ),
  },
  { description: "Container image of the members. Changing it triggers a rolling update.", default: {} },
);

const storage = object(
  {
    size: quantity({
      description:
        "Size of each member's PVC. Defaults to 8Gi. Increasing it expands the existing PVCs if the " +
        "StorageClass allows volume expansion. Once the cluster is formed, volumes cannot shrink.",
      default: "8Gi",
    }),
    storageClassName: optional(
      shortString(
        "StorageClass of the PVCs. If unset, the default StorageClass is used. Changing it to another " +
          "class replaces the members one at a time.",
      ),
    ),
    accessMode: oneOf(["ReadWriteOnce", "ReadWriteOncePod"], {
      description:
        "Access mode of the PVCs. Defaults to ReadWriteOnce. ReadWriteOncePod prevents two Pods from " +
        "mounting the same volume, and requires a CSI driver that supports it. A change applies only " +
        "to new PVCs.",
      default: "ReadWriteOnce",
    }),
    reclaimPolicy: oneOf(["Retain", "Delete"], {
      description:
        "Whether a member's PVC is kept (Retain, the default) or deleted (Delete) when the member is " +
        "removed or the cluster is deleted. A change also applies to existing PVCs.",
      default: "Retain",
    }),
  },
  {
    description: "Persistent storage of the members. Each member has its own PersistentVolumeClaim (PVC).",
    default: {},
  },
);

const spread = object(
  {
    // The last mode is "None" rather than "Off", because YAML 1.1 reads Off as false.
    mode: oneOf(["Preferred", "Required", "None"], {
      description:
        "How strictly members are spread. Preferred (the default): members share a node or zone if the " +
        "scheduler has no better choice. Required: a Pod stays Pending rather than violate the spread, " +
        "and nodes must have every label in topologyKeys. None: members are not spread.",
      default: "Preferred",
    }),
    topologyKeys: list(string({ description: "Key of a node label.", minLength: 1, maxLength: 317 }), {
      description:
        "Node labels that define the topology domains to spread members across. Defaults to " +
        "kubernetes.io/hostname and topology.kubernetes.io/zone.",
      maxItems: 4,
      default: ["kubernetes.io/hostname", "topology.kubernetes.io/zone"],
    }),
  },
  {
    description:
      "Topology spread of the member Pods across nodes and zones. Changing it triggers a rolling update.",
    default: {},
  },
);

const access = object(
  {
    from: oneOf(["Anywhere", "OwnNamespace", "Listed", "Unmanaged"], {
      description:
        "Which clients may connect. Anywhere: all clients. OwnNamespace: Pods in the cluster's " +
        "namespace. Listed: only the sources in peers. Unmanaged: the operator's NetworkPolicy does " +
        "not apply, so only your own NetworkPolicies do.",
    }),
    peers: optional(
      list(
        unvalidated<k8s.NetworkPolicyPeer>(
          "A podSelector, namespaceSelector or ipBlock, in the same format as an ingress from entry of a " +
            "NetworkPolicy.",
        ),
        {
          description:
            "Sources that may connect in addition to the operator and its Jobs. Required when from is " +
            "Listed, and not allowed otherwise.",
          maxItems: 32,
        },
      ),
    ),
  },
  {
    description:
      "Restricts access to the client port with a NetworkPolicy, which takes effect only if the " +
      "network plugin enforces NetworkPolicies. If unset, access is OwnNamespace, except that it is " +
      "Anywhere if a Service is not of type ClusterIP, or the cluster was migrated from etcd or created " +
      "before this field existed.",
    rules: [
      {
        rule: "has(self.peers) == (self.from == 'Listed')",
        message: "peers must be set when from is Listed, and only then",
      },
    ],
  },
);

export type ClientAccess = Infer<typeof access>;

const updateStrategy = object(
  {
    type: oneOf(["RollingMember", "OnDelete"], {
      description:
        "RollingMember (the default) performs a rolling update: it restarts one member at a time, the " +
        "leader last. OnDelete updates a member only when you delete its Pod.",
      default: "RollingMember",
    }),
  },
  { description: "How changes to the member Pods are rolled out.", default: {} },
);

const healing = object(
  {
    replaceAfterSeconds: integer({
      description:
        "Time that a member may be unreachable, or keep crashing without a known exit reason, before " +
        "the operator replaces it, in seconds. Time without a quorum, or while paused, does not count. " +
        "Defaults to 900 (15 minutes).",
      minimum: 10,
      maximum: 86_400,
      default: 900,
    }),
    maintenanceSeconds: integer({
      description:
        "Time that a member may be down before the operator replaces it if its Pod cannot be scheduled " +
        "because its node was drained, in seconds. If replaceAfterSeconds is larger, that value applies. " +
        "Defaults to 14400 (4 hours).",
      minimum: 10,
      maximum: 604_800,
      default: 14_400,
    }),
    maxReplacementsPerHour: integer({
      description:
        "Maximum number of automatic member replacements per hour. Further replacements wait, so that " +
        "a bad image cannot destroy the cluster. 0 disables automatic replacement. Deleting an " +
        "EtcdLikeMember or its PVC replaces a running member regardless of this limit, and does not count. " +
        "Defaults to 2.",
      minimum: 0,
      maximum: 20,
      default: 2,
    }),
  },
  { description: "Automatic replacement of failed members.", default: {} },
);

const monitoring = object(
  {
    scrape: oneOf(["PodMonitor", "Annotations", "None"], {
      description:
        "How Prometheus discovers the members. PodMonitor (the default): through the chart's " +
        "PodMonitor, if that is enabled. Annotations: through prometheus.io annotations on the Pods. " +
        "None: members are not scraped. Changing it triggers a rolling update.",
      default: "PodMonitor",
    }),
  },
  { description: "Scraping of the members' metrics, which each Pod serves on port 2381.", default: {} },
);

const maintenance = object(
  {
    defrag: optional(
      object(
        {
          ...thresholds,
          minIntervalSeconds: integer({
            description:
              "Minimum time between the last defragmentation of a member and the next automatic run, in " +
              "seconds. Defaults to 3600 (1 hour).",
            minimum: 600,
            maximum: 2_592_000,
            default: 3_600,
          }),
        },
        {
          description:
            "Automatic defragmentation. The operator creates an EtcdLikeDefrag whenever a member reaches " +
            "freeSpaceAbove or quotaUsageAbove. Set at least one of the two. If defrag is unset, members " +
            "are not defragmented automatically.",
          rules: [
            {
              rule: "has(self.freeSpaceAbove) || has(self.quotaUsageAbove)",
              message: "at least one of freeSpaceAbove and quotaUsageAbove must be set",
            },
          ],
        },
      ),
    ),
  },
  { description: "Maintenance that the operator performs automatically.", default: {} },
);

const delivery = object(
  {
    namespace: string({
      description: "Namespace to copy the binding Secret to. It must be in the operator's scope.",
      maxLength: 63,
      pattern: "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$",
    }),
    user: optional(
      string({
        description:
          "Name of the EtcdLikeUser whose binding Secret is copied. If unset, the cluster's own binding " +
          "Secret is copied, which contains the root password.",
        minLength: 1,
        maxLength: 170,
      }),
    ),
  },
  {
    description:
      "One copy of a binding Secret. The copy is named NAMESPACE.NAME, after the namespace and name " +
      "of the original.",
  },
);

const binding = object(
  {
    deliverTo: list(delivery, {
      description:
        "Copies of binding Secrets that the operator maintains in other namespaces. Removing an entry " +
        "deletes its copy.",
      maxItems: 32,
      default: [],
    }),
  },
  {
    description:
      "Settings for the binding Secrets, which hold everything that an application needs to connect.",
  },
);

export const clusterSpec = object(
  {
    replicas: integer({
      description:
        "Number of members. It must be odd, or 0 to hibernate the cluster, which stops all members and " +
        "keeps their PVCs. When it changes, the operator adds or removes one member at a time. " +
        "Defaults to 3.",
      minimum: 0,
      maximum: replicasMax,
      default: 3,
      rules: [{ rule: "self == 0 || self % 2 == 1", message: "replicas must be odd, or 0 to hibernate" }],
    }),
    version: string({
      description:
        "The etcdlike version of the members (x.y.z), which is also the image tag. Defaults to " +
        `${defaultVersion}. Changing it triggers a rolling update. Once the cluster is formed, the ` +
        "major version cannot change and the minor version can only increase by one at a time.",
      minLength: 5,
      maxLength: 32,
      pattern: "^(0|[1-9][0-9]{0,5})\\.(0|[1-9][0-9]{0,5})\\.(0|[1-9][0-9]{0,5})$",
      default: defaultVersion,
    }),
    image,
    storage,
    template: templateSpec,
    spread,
    services: servicesSpec,
    objectLabels: optional(
      stringMap(
        "Additional labels for the objects other than Pods that the operator creates for the cluster, " +
          "for example labels that an admission policy requires. They apply to the Services, the " +
          "PodDisruptionBudget and the NetworkPolicy, and to PVCs and Secrets created after the change. " +
          "Keys must not start with etcdlike.io/.",
        [
          {
            rule: "self.all(name, !name.startsWith('etcdlike.io/'))",
            message: "labels with the prefix etcdlike.io/ are reserved for the operator",
          },
        ],
      ),
    ),
    access: optional(access),
    auth: optional(authSpec),
    binding: optional(binding),
    tls: tlsSpec,
    options: optionsSpec,
    prefixQuotas: optional(prefixQuotasSpec),
    leadership: optional(leadershipSpec),
    auditLog: optional(auditLogSpec),
    updateStrategy,
    healing,
    maintenance,
    monitoring,
    backup: optional(backupSpec),
    bootstrap: optional(bootstrapSpec),
    membershipProtection: optional(
      boolean({
        description:
          "Whether members reject additions, removals and promotions that do not come from the operator. " +
          "If unset, status.membershipProtection applies. Changing " +
          "it triggers a rolling update.",
      }),
    ),
    restartedAt: optional(
      shortString(
        "Set this to a new value, usually the current time, to trigger a rolling restart of the members.",
      ),
    ),
    fencedMembers: optional(
      list(shortString("Name of a member."), {
        description:
          "Names of members to fence. A fenced member is stopped and keeps its PVC. It still counts as a " +
          "voter and is not replaced. The operator only fences as many members as the quorum can " +
          "tolerate. Remove a name to start that member again.",
        maxItems: replicasMax,
      }),
    ),
    paused: boolean({
      description:
        "If true, the operator keeps updating the status but makes no changes to the cluster. Defaults to false.",
      default: false,
    }),
    progressDeadlineSeconds: integer({
      description:
        "Time that one operation may take before it is reported as stuck, in seconds. A new member " +
        "that has not joined this long after it got a node is removed again, up to three times in a row. Defaults to 600 (10 minutes). " +
        "The limit grows in proportion for a database above 8 GiB.",
      minimum: 30,
      maximum: 86_400,
      default: 600,
    }),
  },
  {
    description: "Desired state of the cluster.",
    default: {},
    rules: [
      {
        rule:
          "!(has(self.backup) && has(self.backup.continuous) && has(self.bootstrap) && has(self.bootstrap.restoreFrom) && " +
          "has(self.bootstrap.restoreFrom.latest) && has(self.bootstrap.restoreFrom.ifNoBackup) && " +
          "self.bootstrap.restoreFrom.ifNoBackup == 'StartEmpty')",
        message:
          "with backup.continuous and ifNoBackup: StartEmpty, restoreFrom needs archive in place of latest, " +
          "because only the archive has the writes since the last snapshot",
      },
    ],
  },
);

export type ClusterSpec = Infer<typeof clusterSpec>;
