// Builds the CustomResourceDefinitions.
import { roleSpec, roleStatus, userSpec, userStatus } from "./accounts.ts";
import { clusterSpec } from "./cluster-spec.ts";
import { clusterStatus } from "./cluster-status.ts";
import { defragSpec, defragStatus } from "./defrag.ts";
import {
  group,
  operatorUser,
  resources,
  schemaRevision,
  schemaRevisionAnnotation,
  version,
} from "./group.ts";
import { memberSpec, memberStatus } from "./member.ts";
import { restoreNameMax, restoreSpec, restoreStatus } from "./restore.ts";
import type { Json, Rule, Schema } from "./schema.ts";
import { snapshotNameMax, snapshotSpec, snapshotStatus } from "./snapshot.ts";
import { scheduleNameMax, scheduleSpec, scheduleStatus } from "./snapshot-schedule.ts";

interface Column {
  readonly name: string;
  readonly type: "string" | "integer" | "boolean" | "date";
  readonly jsonPath: string;
  readonly description?: string;
  /** Columns with a priority above 0 are only shown with `-o wide`. */
  readonly priority?: number;
}

interface CrdSource {
  readonly resource: (typeof resources)[keyof typeof resources];
  readonly description: string;
  readonly spec: Schema<unknown>;
  readonly status: Schema<unknown>;
  readonly rules?: readonly Rule[];
  readonly hasScale?: boolean;
  /** Whether status.binding names a Secret, as the Service Binding specification requires of a provisioned service. */
  readonly hasBinding?: boolean;
  readonly columns: readonly Column[];
}

const age: Column = { name: "Age", type: "date", jsonPath: ".metadata.creationTimestamp" };
const condition = (type: string) => `.status.conditions[?(@.type=="${type}")].status`;

const hasNoClusterId = "(has(oldSelf.status) && !has(oldSelf.status.clusterId))";
/** A CEL expression: no member serves client TLS yet, so enabling TLS can still be undone. */
const hasNoClientTls =
  "(oldSelf.spec.tls.client.mode == 'None' || (has(oldSelf.status) && has(oldSelf.status.plaintextMembers) && " +
  "size(oldSelf.status.plaintextMembers) == oldSelf.status.replicas))";
const partOf = (version: string, index: number) => `int(${version}.split('.')[${index}])`;
const isNextMinor = (than: string) => `${partOf("self.spec.version", 1)} - ${partOf(than, 1)} in [0, 1]`;

const migrates = (root: string) => `(has(${root}.spec.bootstrap) && has(${root}.spec.bootstrap.migrateFrom))`;
const isIndependentOfSource =
  `${migrates("oldSelf")} && has(oldSelf.status.migration) && oldSelf.status.migration.phase == 'Completed' && ` +
  "(!has(oldSelf.spec.bootstrap.migrateFrom.credentialsSecretRef) || " +
  "(has(self.spec.auth) && has(self.spec.auth.credentialsSecretRef)) || " +
  "(has(oldSelf.status.secretCopies) && oldSelf.status.secretCopies.exists(one, one.name.endsWith('-root-copy'))))";
/** Such a bootstrap prepares for a disaster, so a running cluster may get or lose it. */
const recovers = (root: string) =>
  `(has(${root}.spec.bootstrap) && has(${root}.spec.bootstrap.restoreFrom) && ` +
  `has(${root}.spec.bootstrap.restoreFrom.ifNoBackup) && ${root}.spec.bootstrap.restoreFrom.ifNoBackup == 'StartEmpty')`;
const isUnchanged = (field: string) => {
  const [now, before] = ["self", "oldSelf"].map((root) => `${root}.spec.bootstrap.migrateFrom.${field}`);
  return `has(${now}) == has(${before}) && (!has(${now}) || ${now} == ${before})`;
};

/** The maximum length of an EtcdLikeUser's name. It leaves space for the suffix of its password Secret's name. */
const userNameMax = 200;

const accountColumns: readonly Column[] = [
  { name: "Cluster", type: "string", jsonPath: ".spec.clusterRef.name" },
  { name: "Ready", type: "string", jsonPath: condition("Ready") },
  age,
  { name: "Reason", type: "string", jsonPath: '.status.conditions[?(@.type=="Ready")].message', priority: 1 },
];

const crds: readonly CrdSource[] = [
  {
    resource: resources.cluster,
    description: "An etcd-compatible cluster of etcdlike members, managed by the operator.",
    spec: clusterSpec,
    status: clusterStatus,
    rules: [
      // Pod and Service names are derived from this name, and must fit a DNS label of 63 characters.
      {
        rule: "size(self.metadata.name) <= 43 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')",
        message: "metadata.name must be a DNS label of at most 43 characters that starts with a letter",
      },
      {
        rule:
          "!has(oldSelf.status) || !has(oldSelf.status.clusterId) || " +
          `((!has(self.spec.bootstrap) || ${recovers("self")}) && ${isIndependentOfSource}) || ` +
          `(${recovers("self")} && !${migrates("oldSelf")}) || (!has(self.spec.bootstrap) && ${recovers("oldSelf")}) || ` +
          "(has(self.spec.bootstrap) == has(oldSelf.spec.bootstrap) && " +
          `(!has(self.spec.bootstrap) || self.spec.bootstrap == oldSelf.spec.bootstrap || ` +
          `(${migrates("self")} && ${migrates("oldSelf")})))`,
        message:
          "spec.bootstrap cannot change once the cluster is formed; migrateFrom can be removed when the " +
          "migration is completed and status.secretCopies lists the password, and a restoreFrom with " +
          "ifNoBackup: StartEmpty can be set or removed",
      },
      {
        rule:
          `!has(oldSelf.status) || !has(oldSelf.status.clusterId) || !${migrates("self")} || !${migrates("oldSelf")} || ` +
          `(${isUnchanged("peerTls")} && ${isUnchanged("clusterDomain")})`,
        message:
          "peerTls and clusterDomain of migrateFrom cannot change once a member has been added: abort first",
      },
      {
        rule:
          `!${migrates("self")} || self.spec.bootstrap.migrateFrom.goal != 'Abort' || !has(oldSelf.status) || ` +
          "!has(oldSelf.status.migration) || !(oldSelf.status.migration.phase in ['Removing', 'Securing', 'Completed'])",
        message: "the migration cannot be aborted once the source's members are being removed",
      },
      {
        rule:
          `!${migrates("self")} || !has(self.spec.bootstrap.migrateFrom.credentialsSecretRef) || !has(self.spec.auth) || ` +
          "!has(self.spec.auth.credentialsSecretRef) || " +
          "self.spec.auth.credentialsSecretRef.name == self.spec.bootstrap.migrateFrom.credentialsSecretRef.name",
        message:
          "auth.credentialsSecretRef and migrateFrom.credentialsSecretRef must not name different Secrets",
      },
      {
        rule:
          "!has(self.spec.services.aliases) || self.spec.services.aliases.all(alias, " +
          "!(alias.name in [self.metadata.name + '-client', self.metadata.name + '-peer']))",
        message: "an alias must not have the name of the cluster's client or peer Service",
      },
      // Before the cluster is formed, the volumes hold no data, so any version can be corrected.
      {
        rule: `${hasNoClusterId} || ${partOf("self.spec.version", 0)} == ${partOf("oldSelf.spec.version", 0)}`,
        message: "the major version cannot change",
        fieldPath: ".spec.version",
      },
      {
        rule:
          `${hasNoClusterId} || ${isNextMinor("oldSelf.spec.version")} || ` +
          // An upgrade that did not reach all members can be rolled back.
          `(has(oldSelf.status) && has(oldSelf.status.settledVersion) && ${isNextMinor("oldSelf.status.settledVersion")})`,
        message: "the minor version can only increase by one at a time, and cannot decrease",
        fieldPath: ".spec.version",
      },
      {
        rule: `${hasNoClientTls} || self.spec.tls.client.mode != 'None'`,
        message: "tls.client.mode cannot change to None once members serve TLS",
      },
      {
        rule:
          `${hasNoClientTls} || (self.spec.tls.client.source == oldSelf.spec.tls.client.source && ` +
          "has(self.spec.tls.client.secretName) == has(oldSelf.spec.tls.client.secretName) && " +
          "(!has(self.spec.tls.client.secretName) || self.spec.tls.client.secretName == oldSelf.spec.tls.client.secretName))",
        message: "source and secretName of tls.client cannot change once members serve TLS",
      },
      {
        rule:
          "string(self.spec.storage.size) == string(oldSelf.spec.storage.size) || " +
          `${hasNoClusterId} || ` +
          "!quantity(string(self.spec.storage.size)).isLessThan(quantity(" +
          "has(oldSelf.status) && has(oldSelf.status.storageSize) ? oldSelf.status.storageSize : string(oldSelf.spec.storage.size)))",
        message: "spec.storage.size cannot be decreased",
      },
    ],
    hasScale: true,
    hasBinding: true,
    columns: [
      { name: "Ready", type: "string", jsonPath: condition("Ready") },
      { name: "Members", type: "integer", jsonPath: ".status.readyReplicas", description: "Healthy members" },
      { name: "Desired", type: "integer", jsonPath: ".spec.replicas" },
      { name: "Version", type: "string", jsonPath: ".status.currentVersion" },
      { name: "Leader", type: "string", jsonPath: ".status.leader" },
      {
        name: "Quorum",
        type: "string",
        jsonPath: ".status.quorum",
        description: "healthy/needed (+tolerance)",
      },
      age,
      { name: "Updated", type: "integer", jsonPath: ".status.updatedReplicas", priority: 1 },
      { name: "Cluster ID", type: "string", jsonPath: ".status.clusterId", priority: 1 },
      { name: "Operation", type: "string", jsonPath: ".status.operation.type", priority: 1 },
      // New columns come last, so that scripts that read columns by position keep working.
      { name: "Release", type: "string", jsonPath: ".status.currentRelease" },
      { name: "Last Backup", type: "date", jsonPath: ".status.lastBackup.takenAt", priority: 1 },
      { name: "Migration", type: "string", jsonPath: ".status.migration.phase", priority: 1 },
    ],
  },
  {
    resource: resources.member,
    description:
      "One member of an EtcdLikeCluster. The operator creates and updates it. Delete it to have the " +
      "member replaced.",
    spec: memberSpec,
    status: memberStatus,
    columns: [
      { name: "Cluster", type: "string", jsonPath: ".spec.clusterName" },
      { name: "Phase", type: "string", jsonPath: ".status.phase" },
      { name: "ID", type: "string", jsonPath: ".status.memberId" },
      { name: "Version", type: "string", jsonPath: ".status.version" },
      age,
      { name: "Volume", type: "string", jsonPath: ".spec.volumeName", priority: 1 },
      { name: "Release", type: "string", jsonPath: ".status.release" },
    ],
  },
  {
    resource: resources.snapshot,
    description:
      "A snapshot (backup) of an EtcdLikeCluster, stored in object storage or on a PVC and verified " +
      "by a trial restore.",
    spec: snapshotSpec,
    status: snapshotStatus,
    rules: [nameRule(snapshotNameMax)],
    columns: [
      { name: "Cluster", type: "string", jsonPath: ".spec.clusterRef.name" },
      { name: "Phase", type: "string", jsonPath: ".status.phase" },
      { name: "Verified", type: "string", jsonPath: condition("Verified") },
      { name: "Revision", type: "integer", jsonPath: ".status.revision" },
      { name: "Bytes", type: "integer", jsonPath: ".status.artifact.sizeBytes" },
      age,
      { name: "URI", type: "string", jsonPath: ".status.artifact.uri", priority: 1 },
      { name: "Member", type: "string", jsonPath: ".status.member", priority: 1 },
    ],
  },
  {
    resource: resources.restore,
    description:
      "An in-place restore, which replaces the data of an existing EtcdLikeCluster with that of a " +
      "snapshot or a surviving member.",
    spec: restoreSpec,
    status: restoreStatus,
    rules: [nameRule(restoreNameMax)],
    columns: [
      { name: "Cluster", type: "string", jsonPath: ".spec.clusterRef.name" },
      { name: "Phase", type: "string", jsonPath: ".status.phase" },
      { name: "Verified", type: "string", jsonPath: condition("Verified") },
      { name: "Revision", type: "integer", jsonPath: ".status.revision" },
      age,
    ],
  },
  {
    resource: resources.schedule,
    description:
      "Takes snapshots of an EtcdLikeCluster on a cron schedule, and deletes old ones by a retention policy.",
    spec: scheduleSpec,
    status: scheduleStatus,
    rules: [nameRule(scheduleNameMax)],
    columns: [
      { name: "Cluster", type: "string", jsonPath: ".spec.clusterRef.name" },
      { name: "Schedule", type: "string", jsonPath: ".spec.schedule" },
      { name: "Time Zone", type: "string", jsonPath: ".spec.timeZone" },
      { name: "Suspend", type: "boolean", jsonPath: ".spec.suspend" },
      { name: "Last", type: "date", jsonPath: ".status.lastScheduleTime" },
      { name: "Last Success", type: "date", jsonPath: ".status.lastSuccessfulTime" },
      age,
    ],
  },
  {
    resource: resources.defrag,
    description:
      "One defragmentation run over the members of an EtcdLikeCluster, one member at a time and the " +
      "leader last.",
    spec: defragSpec,
    status: defragStatus,
    columns: [
      { name: "Cluster", type: "string", jsonPath: ".spec.clusterRef.name" },
      { name: "Phase", type: "string", jsonPath: ".status.phase" },
      { name: "Reclaimed", type: "integer", jsonPath: ".status.reclaimedBytes", description: "Bytes" },
      age,
      { name: "Message", type: "string", jsonPath: ".status.message", priority: 1 },
    ],
  },
  {
    resource: resources.user,
    description:
      "A user in an EtcdLikeCluster, who authenticates with a password from a Secret or with a " +
      "client certificate.",
    spec: userSpec,
    status: userStatus,
    hasBinding: true,
    rules: [
      {
        rule: `size(self.metadata.name) <= ${userNameMax}`,
        message: `metadata.name must have at most ${userNameMax} characters`,
      },
      {
        rule: `!((has(self.spec.name) ? self.spec.name : self.metadata.name) in ['root', '${operatorUser}'])`,
        message: `the user names root and ${operatorUser} are reserved: see spec.auth of the EtcdLikeCluster`,
      },
    ],
    columns: accountColumns,
  },
  {
    resource: resources.role,
    description: "A role in an EtcdLikeCluster, which defines the keys that its users may read and write.",
    spec: roleSpec,
    status: roleStatus,
    rules: [
      {
        rule: "(has(self.spec.name) ? self.spec.name : self.metadata.name) != 'root'",
        message: "the root role is built in, has all permissions and cannot be declared",
      },
    ],
    columns: accountColumns,
  },
];

function nameRule(lengthMax: number): Rule {
  return {
    rule: `size(self.metadata.name) <= ${lengthMax} && self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')`,
    message: `metadata.name must be a DNS label of at most ${lengthMax} characters`,
  };
}

export type CustomResourceDefinition = Readonly<Record<string, Json>> & {
  readonly metadata: { readonly name: string };
};

export function customResourceDefinitions(): readonly CustomResourceDefinition[] {
  return crds.map((definition) => {
    const { kind, plural, shortName } = definition.resource;
    return {
      apiVersion: "apiextensions.k8s.io/v1",
      kind: "CustomResourceDefinition",
      metadata: {
        name: `${plural}.${group}`,
        ...(definition.hasBinding === true
          ? { labels: { "servicebinding.io/provisioned-service": "true" } }
          : {}),
        annotations: { [schemaRevisionAnnotation]: String(schemaRevision) },
      },
      spec: {
        group,
        scope: "Namespaced",
        names: {
          kind,
          listKind: `${kind}List`,
          plural,
          singular: kind.toLowerCase(),
          shortNames: [shortName],
          categories: ["etcdlike"],
        },
        versions: [
          {
            name: version,
            served: true,
            storage: true,
            schema: { openAPIV3Schema: rootSchema(definition) },
            subresources: {
              status: {},
              ...(definition.hasScale === true ? { scale } : {}),
            },
            additionalPrinterColumns: definition.columns.map((column) => ({ ...column })),
          },
        ],
      },
    };
  });
}

const scale = {
  specReplicasPath: ".spec.replicas",
  statusReplicasPath: ".status.replicas",
  labelSelectorPath: ".status.selector",
};

function rootSchema(definition: CrdSource): Json {
  return {
    type: "object",
    description: definition.description,
    ...(definition.rules === undefined
      ? {}
      : { "x-kubernetes-validations": definition.rules.map((rule) => ({ ...rule })) }),
    required: ["spec"],
    properties: {
      apiVersion: { type: "string" },
      kind: { type: "string" },
      metadata: { type: "object" },
      spec: definition.spec.json,
      status: definition.status.json,
    },
  };
}
