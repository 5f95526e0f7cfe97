// Opaque 64-bit IDs. They are never used in arithmetic, so they are branded bigints. Everything that the cluster itself
// counts (term, index, revision) is a number.

declare const brand: unique symbol;

/** The id of a member. Zero means "none". It prints as lower-case hex. */
export type NodeId = bigint & { readonly [brand]: "NodeId" };

/** The id of a lease. Clients may choose any int64, so negative ids are legal; zero means "no lease". */
export type LeaseId = bigint & { readonly [brand]: "LeaseId" };

export const noNode = 0n as NodeId;
export const noLease = 0n as LeaseId;

export function nodeId(id: bigint | number): NodeId {
  return BigInt(id) as NodeId;
}

export function leaseId(id: bigint | number): LeaseId {
  return BigInt(id) as LeaseId;
}

/** Returns the unsigned 64-bit form in lower-case hex, as etcd prints ids in logs, JSON and errors. */
export function hexId(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16);
}
