// Binding Secrets: one Secret with everything that an application needs to connect, in the layout of the Service Binding
// specification (servicebinding.io).
import type { Cluster, Member, User } from "./objects.ts";

export const bindingType = "servicebinding.io/etcd";

/** The data keys that hold a client's certificate and private key. */
export const certificateKeys = ["tls.crt", "tls.key", "certificates", "private-key"];

/** The data keys of a binding Secret that the operator manages. Other keys are left unchanged. */
export const bindingKeys = [
  ...["type", "provider", "host", "port", "uri", "endpoints", "username", "password"],
  "ca.crt",
  ...certificateKeys,
];

/** The entries of a Secret, as text. */
export type Entries = Readonly<Record<string, string>>;

export interface BindingRef {
  readonly namespace: string;
  readonly name: string;
}

/** A binding Secret that exists. It holds passwords and keys. */
export interface BindingFact extends BindingRef {
  readonly uid: string;
  readonly resourceVersion: string;
  readonly entries: Entries;
}

export interface Bindings {
  /** The binding Secrets in the cluster's namespace, and their copies in other namespaces. */
  readonly existing: readonly BindingFact[];
  /** The ca.crt, tls.crt and tls.key entries of the TLS Secrets, keyed by Secret name. */
  readonly certificates: ReadonlyMap<string, Entries>;
  /** The trusted client CAs, if the operator manages them. */
  readonly caPem?: string;
}

export function clusterBindingNameOf({ metadata }: Pick<Cluster, "metadata">): string {
  return `${metadata.name}-binding`;
}

export function userBindingNameOf(user: Pick<User["metadata"], "name">): string {
  return `${user.name}-user-binding`;
}

/** Returns the name of a binding's copy in another namespace. The source namespace is a prefix to avoid collisions. */
export function copyNameOf({ metadata }: Cluster | Member, name: string): string {
  return `${metadata.namespace}.${name}`;
}

export function withoutKeys(entries: Entries, keys: readonly string[]): Entries {
  return Object.fromEntries(Object.entries(entries).filter(([key]) => !keys.includes(key)));
}
