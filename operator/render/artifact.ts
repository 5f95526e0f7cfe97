// Renders the arguments, Secrets and volumes that a Pod needs to access a snapshot file or an archive.

import type { ArtifactSource, Destination, Packing, RestoreOrigin, SecretRef } from "../api/artifact.ts";
import { labels } from "../api/group.ts";
import type * as k8s from "../lib/manifests.ts";
import type { Settings } from "../model/observation.ts";
import type { References } from "../model/references.ts";
import type { Snapshot } from "../model/snapshot-objects.ts";

/** The parts of a Pod spec that give the agent access to the storage. */
export interface Access {
  /** The agent's command-line arguments: the storage path or URI, and its flags. */
  readonly args: readonly string[];
  readonly env: readonly k8s.EnvVar[];
  readonly volumes: readonly k8s.Volume[];
  readonly mounts: readonly k8s.VolumeMount[];
  /** Workload identity for object storage, as an alternative to a Secret. The token for the Kubernetes API is never mounted. */
  readonly identity: Pick<k8s.PodSpec, "serviceAccountName">;
}

/** Makes a new storage backend in the API a compile error until each function that uses this type handles it. */
export type NoOtherBackend = Record<string, never>;

export const identityKey = "identity";
const artifactsDir = "/artifacts";
const caDir = "/etc/etcdlike/s3-ca";

/** Returns the snapshot file's relative path. It contains the snapshot's UID, or the original UID if a file is reused. */
function pathOf({ metadata, spec, status }: Snapshot): string {
  const stem = `${spec.clusterRef.name}/${metadata.name}-`;
  const uid = status?.artifact?.uri
    .split(`/${stem}`)
    .at(-1)
    ?.match(/^([a-z0-9-]{1,64})\.db$/)?.[1];
  return `${stem}${uid ?? metadata.uid}.db`;
}

/** Returns the file or directory at `path` below a destination. */
export function sourceIn({ s3, pvc, ...others }: Destination, path: string): ArtifactSource {
  others satisfies NoOtherBackend;
  const below = (dir: string | undefined) => (dir === undefined ? path : `${dir}/${path}`);
  if (s3 === undefined) return { pvc: { claimName: pvc?.claimName ?? "", path: below(pvc?.subPath) } };
  const { prefix, ...server } = s3;
  return { s3: { ...server, key: below(prefix) } };
}

/** Returns the agent's flags that choose the newest verified snapshot in a directory. */
export function latestArgsOf(latest: RestoreOrigin["latest"]): readonly string[] {
  if (latest === undefined) return [];
  const { cluster, before, history } = latest;
  return [
    "--latest",
    ...(cluster ? [`--cluster=${cluster}`] : []),
    ...(before ? [`--before=${before}`] : []),
    ...(history ? [`--history=${history}`] : []),
  ];
}

/** Names the files that `--latest` skips. It is a variable, which older agents ignore, unlike a flag. */
export function damagedEnvOf(files: readonly string[]): readonly k8s.EnvVar[] {
  return files.length === 0 ? [] : [{ name: "ETCDLIKE_SKIP_DAMAGED", value: escapeDollars(files.join(",")) }];
}

/** Returns the agent's flags that choose a point of an archive. */
export function pointArgsOf({
  toTime,
  toRevision,
  timeline,
  position,
}: NonNullable<RestoreOrigin["archive"]>): readonly string[] {
  const flags = { "to-time": toTime, "to-revision": toRevision, "to-position": position, timeline };
  return Object.entries(flags).flatMap(([flag, value]) =>
    value === undefined ? [] : [`--${flag}=${value}`],
  );
}

/** Returns the compression and encryption flags. An older agent fails on them, instead of storing unencrypted data. */
export function packingArgsOf({ compression, encryption }: Packing): readonly string[] {
  const recipients = (encryption?.recipients ?? []).map((key) => `--age-recipient=${key}`);
  return [...(compression === "Zstd" ? ["--compression=zstd"] : []), ...recipients];
}

/** Passes the age private key. The Secret is optional, as it may be gone when a restore's init container reruns. */
export function identityEnvOf(secret: SecretRef | undefined): readonly k8s.EnvVar[] {
  if (secret === undefined) return [];
  const secretKeyRef = { name: secret.name, key: identityKey, optional: true };
  return [{ name: "ETCDLIKE_AGE_IDENTITY", valueFrom: { secretKeyRef } }];
}

export function uriOf(snapshot: Snapshot): string {
  return uriOfSource(sourceOf(snapshot));
}

export function uriOfSource({ s3, pvc, sha256, ...others }: ArtifactSource): string {
  others satisfies NoOtherBackend;
  return s3 === undefined ? `pvc://${pvc?.claimName}/${pvc?.path}` : `s3://${s3.bucket}/${s3.key}`;
}

/** Returns the location of the snapshot's file. */
export function sourceOf(snapshot: Snapshot): ArtifactSource {
  const sha256 = snapshot.status?.artifact?.sha256;
  return {
    ...sourceIn(snapshot.spec.destination, pathOf(snapshot)),
    ...(sha256 === undefined ? {} : { sha256 }),
  };
}

const credentialKeys = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"] as const;
const caKey = "ca.crt";

/** Mounts only ca.crt, because the user chooses the Pod's image and could read any other key of the Secret. */
function caVolumeOf(secretName: string): k8s.Volume {
  return { name: "s3-ca", secret: { secretName, items: [{ key: caKey, path: caKey }] } };
}

/** Escapes `$`, because Kubernetes would replace $(NAME) with an environment variable, which may hold credentials. */
function escapeDollars(text: string): string {
  return text.replaceAll("$", "$$$$");
}

/** Returns an error unless the ServiceAccount is allowlisted, since a user-chosen image would get its permissions. */
export function serviceAccountError(
  { s3 }: ArtifactSource,
  { snapshotServiceAccounts: allowed = [] }: Settings,
): string | undefined {
  const name = s3?.serviceAccountName;
  if (name === undefined || allowed.includes(name)) return undefined;
  return `the operator does not allow ServiceAccount ${name} for snapshots (chart value snapshotServiceAccounts)`;
}

/** Returns the Secrets and PVCs that must exist before a Pod can access the file. */
export function referencesOf(
  { s3, pvc, sha256, ...others }: ArtifactSource,
  identity?: SecretRef,
): References {
  others satisfies NoOtherBackend;
  const keys = identity === undefined ? [] : [{ name: identity.name, keys: [identityKey] }];
  if (s3 === undefined) {
    return { secrets: keys, pvcs: [{ name: pvc?.claimName ?? "", foreignLabel: labels.member }] };
  }
  const { credentialsSecretRef, caSecretRef } = s3;
  return {
    secrets: [
      ...keys,
      ...(credentialsSecretRef === undefined
        ? []
        : [{ name: credentialsSecretRef.name, keys: credentialKeys }]),
      ...(caSecretRef === undefined ? [] : [{ name: caSecretRef.name, keys: [caKey] }]),
    ],
    pvcs: [],
  };
}

export function sseVariablesOf({ serverSideEncryption: sse }: NonNullable<ArtifactSource["s3"]>) {
  return { ETCDLIKE_S3_SSE: sse?.algorithm, ETCDLIKE_S3_SSE_KMS_KEY_ID: sse?.kmsKeyId };
}

export function accessTo(source: ArtifactSource, options: { readonly isReadOnly: boolean }): Access {
  const { s3, pvc, sha256, ...others } = source;
  others satisfies NoOtherBackend;
  if (s3 === undefined) {
    const { claimName, path } = pvc ?? { claimName: "", path: "" };
    const { isReadOnly } = options;
    return {
      args: [`${artifactsDir}/${path}`],
      env: [],
      volumes: [{ name: "artifacts", persistentVolumeClaim: { claimName } }],
      mounts: [{ name: "artifacts", mountPath: artifactsDir, readOnly: isReadOnly }],
      identity: {},
    };
  }
  const { bucket, key, endpoint, region, forcePathStyle } = s3;
  const { credentialsSecretRef, caSecretRef, serviceAccountName } = s3;
  const fromSecret = (name: string, more: { readonly optional?: true } = {}): readonly k8s.EnvVar[] => {
    if (credentialsSecretRef === undefined) return [];
    return [{ name, valueFrom: { secretKeyRef: { name: credentialsSecretRef.name, key: name, ...more } } }];
  };
  return {
    args: [
      `s3://${bucket}/${key}`,
      `--s3-region=${region}`,
      ...(endpoint === undefined ? [] : [`--s3-endpoint=${endpoint}`]),
      ...(forcePathStyle ? ["--s3-path-style"] : []),
    ].map(escapeDollars),
    env: [
      ...credentialKeys.flatMap((name) => fromSecret(name)),
      // Only temporary credentials have a session token.
      ...fromSecret("AWS_SESSION_TOKEN", { optional: true }),
      ...Object.entries({ ...sseVariablesOf(s3), HTTPS_PROXY: s3.proxyUrl, HTTP_PROXY: s3.proxyUrl }).flatMap(
        ([name, value]) => (value ? [{ name, value: escapeDollars(value) }] : []),
      ),
      ...(caSecretRef === undefined ? [] : [{ name: "NODE_EXTRA_CA_CERTS", value: `${caDir}/${caKey}` }]),
    ],
    volumes: caSecretRef === undefined ? [] : [caVolumeOf(caSecretRef.name)],
    identity: serviceAccountName === undefined ? {} : { serviceAccountName },
    mounts: caSecretRef === undefined ? [] : [{ name: "s3-ca", mountPath: caDir, readOnly: true }],
  };
}
