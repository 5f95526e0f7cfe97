// Describes a location in S3, Azure Blob Storage or Google Cloud Storage in one form, for Pods and for the plugin.

import type { ArtifactSource, SecretRef } from "../api/artifact.ts";

/** Makes a new storage backend in the API a compile error until each function that uses this type handles it. */
export type NoOtherBackend = Record<string, never>;

export interface ObjectStorage {
  /** The field's name in the API, with which the flag for the endpoint also begins. */
  readonly service: "s3" | "azure" | "gcs";
  readonly uri: string;
  readonly endpoint?: string;
  /** The agent's flags, including that for the endpoint. */
  readonly flags: readonly string[];
  /** The agent's variables, apart from credentials and the proxy. */
  readonly variables: Readonly<Record<string, string | undefined>>;
  readonly credentialsSecretRef?: SecretRef;
  readonly serviceAccountName?: string;
  readonly caSecretRef?: SecretRef;
  readonly proxyUrl?: string;
}

/** The keys of each service's Secret. Those for S3 and Azure are also the names of the agent's variables. */
export const credentialKeys = {
  s3: { required: ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"], optional: ["AWS_SESSION_TOKEN"] },
  azure: {
    /** The Secret must have all keys of one list. */
    alternatives: [
      ["AZURE_STORAGE_KEY"],
      ["AZURE_STORAGE_SAS_TOKEN"],
      ["AZURE_TENANT_ID", "AZURE_CLIENT_ID", "AZURE_CLIENT_SECRET"],
    ],
    optional: ["AZURE_AUTHORITY_HOST"],
  },
  gcs: { file: "credentials.json" },
} as const;

/** Returns undefined for a location on a PVC. */
export function objectStorageOf(source: ArtifactSource): ObjectStorage | undefined {
  const { s3, azure, gcs, pvc, sha256, ...others } = source;
  others satisfies NoOtherBackend;
  if (s3 !== undefined) {
    const { bucket, key, region, forcePathStyle, serverSideEncryption: sse, ...connection } = s3;
    return {
      ...connection,
      service: "s3",
      uri: `s3://${bucket}/${key}`,
      flags: [
        `--s3-region=${region}`,
        ...endpointFlagsOf("s3", s3.endpoint),
        ...(forcePathStyle ? ["--s3-path-style"] : []),
      ],
      variables: { ETCDLIKE_S3_SSE: sse?.algorithm, ETCDLIKE_S3_SSE_KMS_KEY_ID: sse?.kmsKeyId },
    };
  }
  if (azure !== undefined) {
    const { account, container, key, ...connection } = azure;
    const uri = `azure://${account}/${container}/${key}`;
    return {
      ...connection,
      service: "azure",
      uri,
      flags: endpointFlagsOf("azure", azure.endpoint),
      variables: {},
    };
  }
  if (gcs === undefined) return undefined;
  const { bucket, key, ...connection } = gcs;
  const uri = `gs://${bucket}/${key}`;
  return { ...connection, service: "gcs", uri, flags: endpointFlagsOf("gcs", gcs.endpoint), variables: {} };
}

function endpointFlagsOf(service: ObjectStorage["service"], endpoint: string | undefined): readonly string[] {
  return endpoint === undefined ? [] : [`--${service}-endpoint=${endpoint}`];
}
