// Declares where snapshots are stored, in the form that several custom resources share.
import { boolean, dateTime, type Infer, integer, object, optional, type Rule, string } from "./schema.ts";

const name = (description: string) => string({ description, minLength: 1, maxLength: 253 });
const oneIdentity: readonly Rule[] = [
  {
    rule: "has(self.credentialsSecretRef) != has(self.serviceAccountName)",
    message: "exactly one of credentialsSecretRef and serviceAccountName is given",
  },
];
const exactlyOne: readonly Rule[] = [
  { rule: "has(self.s3) != has(self.pvc)", message: "exactly one of s3 and pvc is given" },
];

const s3Server = {
  bucket: string({
    description: "Bucket.",
    minLength: 3,
    maxLength: 63,
    pattern: "^[a-z0-9][a-z0-9.-]*[a-z0-9]$",
  }),
  endpoint: optional(
    string({
      description: "URL of a server other than AWS' own.",
      maxLength: 512,
      pattern: "^https?://[^/ ]+$",
    }),
  ),
  region: string({ description: "Region.", minLength: 1, maxLength: 64, default: "us-east-1" }),
  forcePathStyle: boolean({
    description: "The bucket in the path instead of in the host name, as many servers want it.",
    default: false,
  }),
  credentialsSecretRef: optional(
    object(
      {
        name: name(
          "Name of a Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and AWS_SESSION_TOKEN for temporary ones.",
        ),
      },
      { description: "Who asks: a Secret of the same namespace." },
    ),
  ),
  serviceAccountName: optional(
    name(
      "Who asks, in the place of a Secret: a service account of the same namespace that the platform gives a role in the store, as EKS does. The operator has to allow it.",
    ),
  ),
  caSecretRef: optional(
    object(
      { name: name("Name of a Secret with the key ca.crt.") },
      { description: "Authority of the server's certificate, beside the usual ones." },
    ),
  ),
};

const subPath = (description: string) =>
  string({
    description,
    minLength: 1,
    maxLength: 512,
    pattern: "^[A-Za-z0-9_-][A-Za-z0-9._-]*(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*$",
  });

const folder = {
  s3: optional(
    object(
      { ...s3Server, prefix: optional(subPath("What the keys begin with.")) },
      { description: "A store that speaks S3.", rules: oneIdentity },
    ),
  ),
  pvc: optional(
    object(
      {
        claimName: name("Name of a PersistentVolumeClaim of the same namespace."),
        subPath: optional(subPath("Folder in the volume.")),
      },
      { description: "A volume." },
    ),
  ),
};

/** A place for snapshots. Each snapshot gets a name of its own there. */
export const destination = object(folder, { description: "Where the snapshot is put.", rules: exactlyOne });

export type Destination = Infer<typeof destination>;

const choice = {
  cluster: optional(
    string({
      description:
        "The cluster that the snapshots were taken of, as NAME or NAMESPACE/NAME. The default is the name of the cluster that is restored.",
      maxLength: 107,
      pattern: "^([a-z0-9][-a-z0-9]*/)?[a-z][-a-z0-9]*$",
    }),
  ),
  before: optional(dateTime("Only snapshots that were taken before this time count.")),
};

/** The newest verified snapshot in a destination, which the agent finds by the manifests there. */
export const latestSource = object(
  { ...folder, ...choice },
  {
    description:
      "The newest verified snapshot in this destination, written as in the schedule that took it. Needs members of 0.2.0 or newer.",
    rules: exactlyOne,
  },
);

export type LatestSource = Infer<typeof latestSource>;

/** One file that exists already. */
export const artifactSource = object(
  {
    s3: optional(
      object(
        {
          ...s3Server,
          key: string({ description: "Key of the object.", minLength: 1, maxLength: 1024 }),
        },
        { description: "An object in a store that speaks S3.", rules: oneIdentity },
      ),
    ),
    pvc: optional(
      object(
        {
          claimName: name("Name of a PersistentVolumeClaim of the same namespace."),
          path: subPath("Path of the file in the volume."),
        },
        { description: "A file on a volume." },
      ),
    ),
    sha256: optional(
      string({
        description: "SHA-256 of the file, in hexadecimal. Without it the sum in the file itself has to do.",
        maxLength: 64,
        pattern: "^[0-9a-f]{64}$",
      }),
    ),
  },
  { description: "A snapshot file, of etcdlike or of etcd.", rules: exactlyOne },
);

export type ArtifactSource = Infer<typeof artifactSource>;

/**
 * A restored cluster skips this many revisions, because a client that watched before must not take the new history for
 * the old one.
 */
export const bumpRevision = integer({
  description: "How far the revision moves on, everything below being compacted; 0 keeps it.",
  minimum: 0,
  maximum: 1_000_000_000_000,
  default: 1_000_000_000,
  format: "int64",
});

/** The source of a member's first data. It is decided when the member is created. */
export const restoreOrigin = object(
  {
    source: optional(artifactSource),
    latest: optional(
      object(choice, { description: "The source is a folder, whose newest verified snapshot is restored." }),
    ),
    survivor: optional(
      object(
        { volumeName: name("Name of its PersistentVolumeClaim.") },
        { description: "A member of before whose data is taken over." },
      ),
    ),
    bumpRevision,
  },
  { description: "What its data begins with." },
);

export type RestoreOrigin = Infer<typeof restoreOrigin>;
