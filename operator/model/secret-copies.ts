// A cluster that was migrated from etcd keeps its own copies of the source's password and JWT key, because the originals belong
// to a Helm release that will be uninstalled. status.secretCopies lists the copies that are in use.
import type { Cluster } from "./objects.ts";

export type CopyPurpose = "root" | "jwt";

/** The data key under which the copy holds the JWT signing key. */
export const jwtCopyKey = "jwt-token.pem";

/** A Secret that the spec names, and whose copy is missing or differs. `entries` contains a password or a private key. */
export interface OutdatedCopy {
  readonly purpose: CopyPurpose;
  readonly original: string;
  readonly entries: Readonly<Record<string, string>>;
  /** The copy's resourceVersion; undefined without a copy. */
  readonly resourceVersion: string | undefined;
}

export function copyNameOf({ metadata }: Pick<Cluster, "metadata">, purpose: CopyPurpose): string {
  return `${metadata.name}-${purpose}-copy`;
}

export function usesCopy(cluster: Cluster, purpose: CopyPurpose): boolean {
  return cluster.status?.secretCopies?.some(({ name }) => name === copyNameOf(cluster, purpose)) === true;
}

/** Returns the Secret and the key from which members get the JWT key; undefined without spec.auth.jwt. */
export function jwtKeyRefOf(
  cluster: Cluster,
): { readonly secretName: string; readonly key: string } | undefined {
  const named = cluster.spec.auth?.jwt;
  return named && usesCopy(cluster, "jwt")
    ? { secretName: copyNameOf(cluster, "jwt"), key: jwtCopyKey }
    : named;
}
