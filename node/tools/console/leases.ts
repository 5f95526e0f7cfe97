// Lists leases with their keys, and the locks and elections that those keys belong to.

import { rangeOf, spanOfPrefix } from "../../common/etcd-client/key-pages.ts";
import { emptyBytes, equalBytes, utf8 } from "../../lib/bytes.ts";
import { hexId, type LeaseId, leaseId, noLease } from "../../lib/ids.ts";
import { keyOfText, keyText } from "../../lib/text/key-text.ts";
import { codecs } from "../../wire/codecs.ts";
import { SortOrder, SortTarget } from "../../wire/rpc.ts";
import { scan } from "./browse.ts";
import type { Lease, Leases, Lock } from "./calls.ts";
import type { Task } from "./source.ts";

const leasesPerPage = 100;
const shownKeysMax = 20;
const locksMax = 100;
const lockQueueMax = 1_000;
const scannedLeasesMax = 100_000;

interface LeaseKeys {
  keyCount: number;
  readonly keys: string[];
}

/** `start` is the first lease ID of the page, in hexadecimal. */
export async function leases(start: string, task: Task, onProgress: (text: string) => void): Promise<Leases> {
  const { source, stop } = task;
  const listed = await source.leaseIds(stop);
  const own = listed === undefined ? await scanLeases(task, onProgress) : undefined;
  const position = (id: string) => id.padStart(16, "0");
  const all = [...(listed ?? own?.keys() ?? [])].map((id) => ({ id, at: position(hexId(id)) }));
  const rest = all.filter(({ at }) => at >= position(start)).sort((a, b) => (a.at < b.at ? -1 : 1));
  const items: Lease[] = [];
  const lockNames = new Set<string>();
  for (const { id } of rest.slice(0, leasesPerPage)) {
    const state = await source.lease(id, own === undefined, stop);
    if (state === undefined) continue;
    const { keyCount, keys } = own?.get(id) ?? {
      keyCount: state.keys.length,
      keys: state.keys.slice(0, shownKeysMax).map(keyText),
    };
    items.push({ ...state, id: hexId(id), keyCount, keys: keys.sort() });
    const suffix = `/${id.toString(16)}`;
    for (const key of keys) if (key.endsWith(suffix)) lockNames.add(key.slice(0, -suffix.length));
  }
  const locks: Lock[] = [];
  for (const name of [...lockNames].sort().slice(0, locksMax)) locks.push(await lockOf(name, task));
  return {
    items,
    next: rest[leasesPerPage]?.at ?? "",
    total: all.length,
    locks: locks.filter(({ queue }) => queue.length > 0),
  };
}

/** For a user without the root role, finds only the leases that are attached to keys that the user may read. */
async function scanLeases(task: Task, onProgress: (text: string) => void): Promise<Map<LeaseId, LeaseKeys>> {
  const found = new Map<LeaseId, LeaseKeys>();
  // keysOnly is off because etcd 3.7 omits the lease from keys-only responses.
  for await (const kvs of scan({ start: emptyBytes, end: undefined }, task, {
    keysOnly: false,
    onProgress,
  })) {
    for (const { key, lease } of kvs) {
      if (lease === noLease) continue;
      const attached = found.get(leaseId(lease)) ?? { keyCount: 0, keys: [] };
      if (attached.keyCount++ < shownKeysMax) attached.keys.push(keyText(key));
      if (found.size < scannedLeasesMax) found.set(leaseId(lease), attached);
    }
  }
  return found;
}

/** Each contender of a lock or election has the key NAME/LEASE_ID. The oldest key holds the lock. */
async function lockOf(name: string, { source, stop }: Task): Promise<Lock> {
  const prefix = keyOfText(`${name}/`);
  const [span] = await source.readable(spanOfPrefix(prefix));
  if (span === undefined) return { name, queue: [] };
  const oldestFirst = { sortTarget: SortTarget.CREATE, sortOrder: SortOrder.ASCEND, limit: lockQueueMax };
  const { kvs } = await source.range(codecs.RangeRequest.create({ ...rangeOf(span), ...oldestFirst }), stop);
  const queue = kvs
    .filter(({ key, lease }) => equalBytes(key.subarray(prefix.length), utf8(lease.toString(16))))
    .map(({ key, lease }) => ({ key: keyText(key), lease: hexId(lease) }));
  return { name, queue };
}
