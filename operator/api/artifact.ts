// Declares where snapshots are stored, in the form that several custom resources share.
import { defaultBumpRevision } from "../../node/common/start-revision.ts";
import { timelineId } from "./backup-records.ts";
import { nonEmptyName } from "./fields.ts";
import {
  boolean,
  dateTime,
  type Infer,
  type InferFields,
  integer,
  list,
  object,
  oneOf,
  optional,
  type Rule,
  string,
} from "./schema.ts";

const credentialRules: readonly Rule[] = [
  {
    rule: "has(self.credentialsSecretRef) != has(self.serviceAccountName)",
    message: "exactly one of credentialsSecretRef and serviceAccountName must be set",
  },
];
const oneBackendRules: readonly Rule[] = [
  {
    rule: "[has(self.s3), has(self.azure), has(self.gcs), has(self.pvc)].exists_one(isSet, isSet)",
    message: "exactly one of s3, azure, gcs and pvc must be set",
  },
];

/** The credentials and the CA, which every kind of object storage has. */
function accessFields({ secret, identity }: { readonly secret: string; readonly identity: string }) {
  return {
    credentialsSecretRef: optional(
      object(
        { name: nonEmptyName(secret) },
        {
          description:
            "Secret in the same namespace with the object storage credentials. Set exactly one of " +
            "credentialsSecretRef and serviceAccountName.",
        },
      ),
    ),
    serviceAccountName: optional(
      nonEmptyName(
        `ServiceAccount in the same namespace that gets access to the storage through ${identity}. It is an ` +
          "alternative to credentialsSecretRef, and must be listed in the chart value snapshotServiceAccounts.",
      ),
    ),
    caSecretRef: optional(
      object(
        { name: nonEmptyName("Name of a Secret in the same namespace with the key ca.crt.") },
        {
          description:
            "CA certificate for verifying the endpoint's TLS certificate. It is trusted in addition to the " +
            "default CAs.",
        },
      ),
    ),
  };
}

const proxyUrl = (description: string) =>
  optional(string({ description, maxLength: 512, pattern: "^https?://[^/ ]+$" }));

const s3Server = {
  bucket: string({
    description: "Name of the bucket.",
    minLength: 3,
    maxLength: 63,
    pattern: "^[a-z0-9][a-z0-9.-]*[a-z0-9]$",
  }),
  endpoint: optional(
    string({
      description:
        "URL of an S3-compatible endpoint, such as https://minio.example:9000. If unset, AWS S3 is used.",
      maxLength: 512,
      pattern: "^https?://[^/ ]+$",
    }),
  ),
  region: string({
    description: "Region of the bucket. Defaults to us-east-1.",
    minLength: 1,
    maxLength: 64,
    default: "us-east-1",
  }),
  forcePathStyle: boolean({
    description:
      "Whether to use path-style URLs (the bucket in the path instead of the host name), which many " +
      "S3-compatible servers require. Defaults to false.",
    default: false,
  }),
  ...accessFields({
    secret:
      "Name of a Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, plus " +
      "AWS_SESSION_TOKEN for temporary credentials.",
    identity: "workload identity, such as IRSA or Pod Identity on EKS",
  }),
  serverSideEncryption: optional(
    object(
      {
        algorithm: oneOf(["AES256", "aws:kms"], { description: "SSE-S3 or SSE-KMS." }),
        kmsKeyId: optional(string({ description: "ID, ARN or alias of the KMS key.", maxLength: 2048 })),
      },
      {
        description: "Requests server-side encryption of new files.",
        rules: [
          {
            rule: "!has(self.kmsKeyId) || self.algorithm == 'aws:kms'",
            message: "kmsKeyId needs the algorithm aws:kms",
          },
        ],
      },
    ),
  ),
  proxyUrl: proxyUrl("URL of an HTTP proxy for the requests to the bucket."),
};

const tokenProxyUrl = proxyUrl(
  "URL of an HTTP proxy for the requests to the storage and to the identity provider.",
);

/** An endpoint has no query and no user, so that it cannot hold credentials. */
const endpointWithPath = (description: string) =>
  optional(string({ description, maxLength: 512, pattern: "^https?://[^/ ?#@]+(/[A-Za-z0-9._-]*)*$" }));

const azureContainer = {
  account: string({
    description: "Name of the storage account.",
    maxLength: 24,
    pattern: "^[a-z0-9]{3,24}$",
  }),
  container: string({
    description: "Name of the container.",
    minLength: 3,
    maxLength: 63,
    pattern: "^[a-z0-9][a-z0-9-]*[a-z0-9]$",
  }),
  endpoint: endpointWithPath(
    "URL of the account's Blob service. Defaults to https://ACCOUNT.blob.core.windows.net.",
  ),
  ...accessFields({
    secret:
      "Name of a Secret with the key AZURE_STORAGE_KEY, or AZURE_STORAGE_SAS_TOKEN, or AZURE_TENANT_ID, " +
      "AZURE_CLIENT_ID and AZURE_CLIENT_SECRET.",
    identity: "Microsoft Entra Workload ID",
  }),
  proxyUrl: tokenProxyUrl,
};

const gcsBucket = {
  bucket: string({
    description: "Name of the bucket.",
    minLength: 3,
    maxLength: 222,
    pattern: "^[a-z0-9][a-z0-9._-]*[a-z0-9]$",
  }),
  endpoint: endpointWithPath(
    "URL of the service, such as a Private Service Connect endpoint. Defaults to https://storage.googleapis.com.",
  ),
  ...accessFields({
    secret: "Name of a Secret whose key credentials.json has the JSON key of a service account.",
    identity: "Workload Identity Federation for GKE",
  }),
  proxyUrl: tokenProxyUrl,
};

const subPath = (description: string) =>
  string({
    description,
    minLength: 1,
    maxLength: 512,
    pattern: "^[A-Za-z0-9_-][A-Za-z0-9._-]*(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*$",
  });

const directoryFields = {
  s3: optional(
    object(
      {
        ...s3Server,
        prefix: optional(subPath("Prefix of the object keys in the bucket, such as backups/etcd.")),
      },
      { description: "A bucket in S3-compatible object storage.", rules: credentialRules },
    ),
  ),
  azure: optional(
    object(
      {
        ...azureContainer,
        prefix: optional(subPath("Prefix of the blob names in the container, such as backups/etcd.")),
      },
      { description: "A container in Azure Blob Storage.", rules: credentialRules },
    ),
  ),
  gcs: optional(
    object(
      {
        ...gcsBucket,
        prefix: optional(subPath("Prefix of the object names in the bucket, such as backups/etcd.")),
      },
      { description: "A bucket in Google Cloud Storage.", rules: credentialRules },
    ),
  ),
  pvc: optional(
    object(
      {
        claimName: nonEmptyName("Name of a PersistentVolumeClaim in the same namespace."),
        subPath: optional(subPath("Directory in the volume. Defaults to the root of the volume.")),
      },
      { description: "A directory on a PersistentVolumeClaim." },
    ),
  ),
};

/** A destination for snapshots. Each snapshot gets a unique name in it. */
export const destination = object(directoryFields, {
  description: "Where the files are stored. Set exactly one of s3, azure, gcs and pvc.",
  rules: oneBackendRules,
});

export type Destination = Infer<typeof destination>;

export const identitySecretRef = (description: string) =>
  object(
    {
      name: nonEmptyName(
        "Name of a Secret in the same namespace. Its key named identity holds an age identity file.",
      ),
    },
    { description },
  );

/** How new files are compressed and encrypted. */
export const packing = {
  compression: optional(
    oneOf(["None", "Zstd"], {
      description: "Compression of the stored files. If unset, they are not compressed.",
    }),
  ),
  encryption: optional(
    object(
      {
        recipients: list(
          string({ description: "An age public key.", maxLength: 2048, pattern: "^age1[0-9a-z]{58,}$" }),
          {
            description: "Public keys to encrypt to. Any one of their private keys can decrypt.",
            rules: [{ rule: "size(self) > 0", message: "at least one recipient is required" }],
            maxItems: 8,
          },
        ),
        identitySecretRef: optional(
          identitySecretRef(
            "Private key for restores, rehearsals and later verifications. Writing a backup does not need it.",
          ),
        ),
      },
      { description: "Encrypts the stored files with age." },
    ),
  ),
};

export type Packing = InferFields<typeof packing>;
export type SecretRef = { readonly name: string };

const clusterName = (description: string) =>
  string({ description, maxLength: 107, pattern: "^([a-z0-9][-a-z0-9]*/)?[a-z][-a-z0-9]*$" });

const timeline = optional(
  integer({
    description: "The timeline to restore. It is required only if several timelines have the target.",
    minimum: 1,
  }),
);

const target = {
  toTime: optional(dateTime("Restores the state at this time (RFC 3339) from a continuous archive.")),
  toRevision: optional(
    integer({
      description: "Restores the state right after this revision from a continuous archive.",
      minimum: 1,
      maximum: 999_999_999_999_999,
      format: "int64",
    }),
  ),
};

const archiveSource = object(
  {
    ...directoryFields,
    cluster: optional(
      clusterName(
        "The cluster that was archived, as NAME or NAMESPACE/NAME. Defaults to the cluster that is being restored.",
      ),
    ),
  },
  {
    description:
      "Restores from a continuous archive. Set s3, azure, gcs or pvc as in spec.backup.continuous.destination of " +
      "the archived cluster. Without toTime and toRevision, the latest state is restored.",
    rules: oneBackendRules,
  },
);

/** The spec fields that select a point in a continuous archive, and the key for an encrypted backup. */
export const pointInTime = {
  archive: optional(archiveSource),
  ...target,
  timeline,
  identitySecretRef: optional(
    identitySecretRef(
      "Private key for an encrypted snapshot or archive. Defaults to encryption.identitySecretRef of " +
        "the EtcdLikeSnapshot or of the cluster's spec.backup.continuous.",
    ),
  ),
};

export type PointInTime = InferFields<typeof pointInTime>;

export const oneTargetRule: Rule = {
  rule: "!has(self.toTime) || !has(self.toRevision)",
  message: "toTime and toRevision exclude each other",
};

export const archivePosition = string({
  description: "The entry of the archive that the trial restore reached, as RANGE:INDEX.",
  maxLength: 32,
  pattern: "^[0-9]+:[0-9]+$",
});

const snapshotFilter = {
  cluster: optional(
    clusterName(
      "The cluster that the snapshots were taken from, as NAMESPACE/NAME, or as NAME for any namespace. " +
        "Defaults to the namespace and name of the cluster that is being restored.",
    ),
  ),
  before: optional(dateTime("If set, only snapshots taken before this time (RFC 3339) are considered.")),
  history: optional(timelineId("Another name for latest.timeline.")),
};

/** Selects the newest verified snapshot in a destination, according to the manifest stored with each snapshot. */
export const latestSource = object(
  {
    ...directoryFields,
    ...snapshotFilter,
    timeline: optional(
      timelineId(
        "Restores this timeline, or the one that has replaced it. It is required only if several timelines " +
          "may hold the newest data, which the error then lists.",
      ),
    ),
  },
  {
    description:
      "Restores the newest verified snapshot in a destination. Set s3, azure, gcs or pvc as in the schedule that " +
      "took the snapshots.",
    rules: [
      ...oneBackendRules,
      {
        rule: "!has(self.timeline) || !has(self.history)",
        message: "timeline and history exclude each other",
      },
    ],
  },
);

export type LatestSource = Infer<typeof latestSource>;

const objectKey = (description: string) => string({ description, minLength: 1, maxLength: 1024 });

/** An existing snapshot file. */
export const artifactSource = object(
  {
    s3: optional(
      object(
        { ...s3Server, key: objectKey("Key of the snapshot object in the bucket.") },
        { description: "A snapshot file in S3-compatible object storage.", rules: credentialRules },
      ),
    ),
    azure: optional(
      object(
        { ...azureContainer, key: objectKey("Name of the snapshot's blob in the container.") },
        {
          description: "A snapshot file in Azure Blob Storage.",
          rules: credentialRules,
        },
      ),
    ),
    gcs: optional(
      object(
        { ...gcsBucket, key: objectKey("Name of the snapshot object in the bucket.") },
        {
          description: "A snapshot file in Google Cloud Storage.",
          rules: credentialRules,
        },
      ),
    ),
    pvc: optional(
      object(
        {
          claimName: nonEmptyName("Name of a PersistentVolumeClaim in the same namespace."),
          path: subPath("Path of the snapshot file, relative to the root of the volume."),
        },
        { description: "A snapshot file on a PersistentVolumeClaim." },
      ),
    ),
    sha256: optional(
      string({
        description:
          "Expected SHA-256 of the file, in hexadecimal. If unset, only the checksum embedded in the " +
          "file is verified.",
        maxLength: 64,
        pattern: "^[0-9a-f]{64}$",
      }),
    ),
  },
  {
    description:
      "Restores a snapshot file written by etcdlike or etcd. Set exactly one of s3, azure, gcs and pvc.",
    rules: oneBackendRules,
  },
);

export type ArtifactSource = Infer<typeof artifactSource>;

/** A restored cluster skips revisions, so that watchers do not mistake the new timeline for the old one. */
export const bumpRevision = integer({
  description:
    "0 keeps the revision of the backup. Otherwise the restored cluster starts at a revision that grows with the " +
    "time of the restore, and all earlier revisions are marked as compacted, so that watchers do not mistake the " +
    "restored timeline for the old one. If the backup or status.revisionCeiling is already above that revision, " +
    "this number is added to it. Defaults to 1000000000.",
  minimum: 0,
  maximum: 1_000_000_000_000,
  default: defaultBumpRevision,
  format: "int64",
});

export const ifNoBackup = oneOf(["Wait", "StartEmpty"], {
  description:
    "What happens if the location of latest or archive holds no backup. Wait (the default): the cluster waits " +
    "for one. StartEmpty: it starts without data, but only if the location can be listed and is empty. " +
    "StartEmpty uses only backups of the cluster's own namespace and name, and only the newest.",
});

export const maxAgeSeconds = integer({
  description:
    "Maximum age of the backup, in seconds. If it is older, nothing is restored, and the cluster waits until " +
    "this field is raised or removed. If unset, there is no limit. Requires spec.version 0.7.0 or later.",
  minimum: 1,
  maximum: 315_360_000,
});

/** The source of a member's initial data. It is fixed when the member is created. */
export const restoreOrigin = object(
  {
    source: optional(artifactSource),
    latest: optional(
      object(snapshotFilter, {
        description: "If set, source is a directory, and the newest verified snapshot in it is restored.",
      }),
    ),
    archive: optional(
      object(
        { ...target, timeline, position: optional(archivePosition) },
        {
          description:
            "If set, source is the directory of a continuous archive, and this is the point to restore.",
        },
      ),
    ),
    identitySecretRef: optional(identitySecretRef("Private key for an encrypted source.")),
    ifNoBackup: optional(ifNoBackup),
    maxAgeSeconds: optional(maxAgeSeconds),
    survivor: optional(
      object(
        {
          volumeName: nonEmptyName("Name of the surviving member's PersistentVolumeClaim."),
          acceptLoss: optional(
            boolean({ description: "Whether the restore continues if damage has destroyed data." }),
          ),
        },
        { description: "The surviving member of the previous cluster whose data is restored." },
      ),
    ),
    bumpRevision,
  },
  {
    description:
      "Source of the member's initial data, if it is the first member of a restored cluster. Immutable.",
  },
);

export type RestoreOrigin = Infer<typeof restoreOrigin>;
