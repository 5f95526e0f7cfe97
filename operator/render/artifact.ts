// Renders the arguments, Secrets and volumes that a Pod needs to access a snapshot file or an archive.

import type { ArtifactSource, Destination, Packing, RestoreOrigin, SecretRef } from "../api/artifact.ts";
import { labels } from "../api/group.ts";
import type * as k8s from "../lib/manifests.ts";
import type { Settings } from "../model/observation.ts";
import type { References } from "../model/references.ts";
import type { Snapshot } from "../model/snapshot-objects.ts";
import {
  credentialKeys,
  type NoOtherBackend,
  type ObjectStorage,
  objectStorageOf,
} from "./object-storage.ts";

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

export const identityKey = "identity";
const artifactsDir = "/artifacts";
const secretsDir = "/etc/etcdlike";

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
export function sourceIn({ s3, azure, gcs, pvc, ...others }: Destination, path: string): ArtifactSource {
  others satisfies NoOtherBackend;
  const below = (dir: string | undefined) => (dir === undefined ? path : `${dir}/${path}`);
  const withKey = <T extends { readonly prefix?: string }>({ prefix, ...rest }: T) => ({
    ...rest,
    key: below(prefix),
  });
  if (s3 !== undefined) return { s3: withKey(s3) };
  if (azure !== undefined) return { azure: withKey(azure) };
  if (gcs !== undefined) return { gcs: withKey(gcs) };
  return { pvc: { claimName: pvc?.claimName ?? "", path: below(pvc?.subPath) } };
}

/** Returns the agent's flags that choose the newest verified snapshot in a directory. */
export function latestArgsOf(latest: RestoreOrigin["latest"]): readonly string[] {
  if (latest === undefined) return [];
  const { cluster, before, history } = latest;
  return [
    "--latest",
    ...(cluster ? [`--cluster=${cluster}`] : []),
    ...(before ? [`--before=${before}`] : []),
    // Members of 0.6.0 know only this name of --timeline.
    ...(history ? [`--history=${history}`] : []),
  ];
}

/** Names the files that `--latest` skips. */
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

/** Returns the compression and encryption flags. */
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

export function uriOfSource(source: ArtifactSource): string {
  return objectStorageOf(source)?.uri ?? `pvc://${source.pvc?.claimName}/${source.pvc?.path}`;
}

/** Returns a text that is equal for two sources only if they name the same file or directory. */
export function placeOf(source: ArtifactSource): string {
  const endpoint = objectStorageOf(source)?.endpoint;
  return endpoint === undefined ? uriOfSource(source) : `${uriOfSource(source)} at ${endpoint}`;
}

/** Returns the location of the snapshot's file. */
export function sourceOf(snapshot: Snapshot): ArtifactSource {
  const sha256 = snapshot.status?.artifact?.sha256;
  return {
    ...sourceIn(snapshot.spec.destination, pathOf(snapshot)),
    ...(sha256 === undefined ? {} : { sha256 }),
  };
}

const caKey = "ca.crt";

/** Escapes `$`, because Kubernetes would replace $(NAME) with an environment variable, which may hold credentials. */
function escapeDollars(text: string): string {
  return text.replaceAll("$", "$$$$");
}

/** Returns an error unless the ServiceAccount is allowlisted, since a user-chosen image would get its permissions. */
export function serviceAccountError(
  source: ArtifactSource,
  { snapshotServiceAccounts: allowed = [] }: Settings,
): string | undefined {
  const name = objectStorageOf(source)?.serviceAccountName;
  if (name === undefined || allowed.includes(name)) return undefined;
  return `the operator does not allow ServiceAccount ${name} for snapshots (chart value snapshotServiceAccounts)`;
}

/** Returns the labels that a Pod needs for its workload identity. Azure's webhook adds a token only to labelled Pods. */
export function identityLabelsOf({
  azure,
}: Pick<Destination | ArtifactSource, "azure">): Readonly<Record<string, string>> {
  return azure?.serviceAccountName === undefined ? {} : { "azure.workload.identity/use": "true" };
}

/** Returns the Secrets and PVCs that must exist before a Pod can access the file. */
export function referencesOf(source: ArtifactSource, identity?: SecretRef): References {
  const keys = identity === undefined ? [] : [{ name: identity.name, keys: [identityKey] }];
  const storage = objectStorageOf(source);
  if (storage === undefined) {
    return { secrets: keys, pvcs: [{ name: source.pvc?.claimName ?? "", foreignLabel: labels.member }] };
  }
  const { service, credentialsSecretRef, caSecretRef } = storage;
  const required = {
    s3: { keys: credentialKeys.s3.required },
    azure: { keys: [], alternatives: credentialKeys.azure.alternatives },
    gcs: { keys: [credentialKeys.gcs.file] },
  }[service];
  return {
    secrets: [
      ...keys,
      ...(credentialsSecretRef === undefined ? [] : [{ name: credentialsSecretRef.name, ...required }]),
      ...(caSecretRef === undefined ? [] : [{ name: caSecretRef.name, keys: [caKey] }]),
    ],
    pvcs: [],
  };
}

export function accessTo(source: ArtifactSource, options: { readonly isReadOnly: boolean }): Access {
  const storage = objectStorageOf(source);
  if (storage === undefined) {
    const { claimName, path } = source.pvc ?? { claimName: "", path: "" };
    const { isReadOnly } = options;
    return {
      args: [`${artifactsDir}/${path}`],
      // Pods with another UID read the volume through its group, as on OpenShift. Older images ignore the variable.
      env: isReadOnly ? [] : [{ name: "ETCDLIKE_GROUP_READABLE", value: "true" }],
      volumes: [{ name: "artifacts", persistentVolumeClaim: { claimName } }],
      mounts: [{ name: "artifacts", mountPath: artifactsDir, readOnly: isReadOnly }],
      identity: {},
    };
  }
  const { uri, flags, variables, proxyUrl, serviceAccountName } = storage;
  const files = secretFilesOf(storage);
  return {
    args: [uri, ...flags].map(escapeDollars),
    env: [
      ...credentialEnvOf(storage),
      ...Object.entries({ ...variables, HTTPS_PROXY: proxyUrl, HTTP_PROXY: proxyUrl }).flatMap(
        ([name, value]) => (value ? [{ name, value: escapeDollars(value) }] : []),
      ),
      ...files.map(({ variable, volume, key }) => ({
        name: variable,
        value: `${secretsDir}/${volume}/${key}`,
      })),
    ],
    // Only that key is mounted, because the user chooses the Pod's image and could read any other key of the Secret.
    volumes: files.map(({ volume, secretName, key }) => ({
      name: volume,
      secret: { secretName, items: [{ key, path: key }] },
    })),
    identity: serviceAccountName === undefined ? {} : { serviceAccountName },
    mounts: files.map(({ volume }) => ({
      name: volume,
      mountPath: `${secretsDir}/${volume}`,
      readOnly: true,
    })),
  };
}

function credentialEnvOf({ service, credentialsSecretRef }: ObjectStorage): readonly k8s.EnvVar[] {
  if (credentialsSecretRef === undefined || service === "gcs") return [];
  const fromSecret = (keys: readonly string[], more: { readonly optional?: true } = {}) =>
    keys.map((key) => ({
      name: key,
      valueFrom: { secretKeyRef: { name: credentialsSecretRef.name, key, ...more } },
    }));
  const { s3, azure } = credentialKeys;
  if (service === "s3") return [...fromSecret(s3.required), ...fromSecret(s3.optional, { optional: true })];
  return fromSecret([...azure.alternatives.flat(), ...azure.optional], { optional: true });
}

/** A key of a Secret that the agent reads as a file, whose path is in `variable`. */
interface SecretFile {
  readonly volume: string;
  readonly secretName: string;
  readonly key: string;
  readonly variable: string;
}

function secretFilesOf({ service, credentialsSecretRef, caSecretRef }: ObjectStorage): readonly SecretFile[] {
  const files: SecretFile[] = [];
  if (service === "gcs" && credentialsSecretRef !== undefined) {
    const variable = "GOOGLE_APPLICATION_CREDENTIALS";
    files.push({
      volume: "gcs-credentials",
      secretName: credentialsSecretRef.name,
      key: credentialKeys.gcs.file,
      variable,
    });
  }
  if (caSecretRef !== undefined)
    files.push({
      volume: `${service}-ca`,
      secretName: caSecretRef.name,
      key: caKey,
      variable: "NODE_EXTRA_CA_CERTS",
    });
  return files;
}
