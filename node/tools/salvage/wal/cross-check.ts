// Compares a base with the WAL entries that it has applied. The WAL names keys that the base has lost, has some of their
// values, and exposes pages that are well-formed but stale.

import { isTombstoneKey, mainOf } from "../../../core/mvcc/revision.ts";
import { KeyValueScan } from "../../../wire/hot-kv.ts";
import type { Loss } from "../losses.ts";
import type { NewestVersion, NewestVersions } from "../newest-versions.ts";
import { operationsOf, putsOf } from "./requests.ts";
import type { WalScan } from "./scan.ts";
import { type EntryRange, hashOf, type WalWrites, type Write } from "./writes.ts";

export interface CrossCheck {
  readonly wal: WalScan;
  readonly writes: WalWrites;
  /** The applied entries that neither authentication nor an alarm can have rejected. */
  readonly accepted: EntryRange;
  readonly versions: NewestVersions;
}

/** Takes each lost value from the key's last put, if that cannot have failed. */
export function recoverValues({ wal, writes, accepted, versions }: CrossCheck): void {
  if (accepted.first > accepted.last) return;
  for (const entry of wal.entriesAfter(accepted.first - 1)) {
    if (entry.index > accepted.last) return;
    for (const { key, value } of putsOf(operationsOf(entry))) {
      const version = versions.get(key);
      if (version === undefined || !versions.lacksValue(version)) continue;
      const last = writes.lastWrite(key, accepted);
      if (last?.entry === entry.index && last.isUnconditional === 1) versions.setValue(key, value);
    }
  }
}

/**
 * Yields a loss for each key whose last write the base lacks, although it must have succeeded. If the base is known to
 * lack records, a write that may have succeeded is enough.
 */
export function* contradictions(check: CrossCheck, lacksRecords: boolean): Generator<Loss> {
  const firstRevision = firstRevisionOf(check);
  for (const write of check.writes.lastWrites(check.accepted)) {
    const version = check.versions.get(write.key);
    const isAbsent = version === undefined || isTombstoneKey(version.id);
    const loss = isAbsent
      ? lossOfAbsentKey(write, check, lacksRecords)
      : lossOfPresentKey(write, version, { ...check, firstRevision });
    if (loss !== undefined) yield loss;
  }
}

/** Returns a revision from which on the entries have every put of the base; Infinity if none is known. */
function firstRevisionOf({ writes, accepted, versions }: CrossCheck): number {
  let first = Infinity;
  for (const { key, hash, isUnconditional, guard } of writes.lastWrites(accepted)) {
    const version = versions.get(key);
    if (version === undefined || isTombstoneKey(version.id) || mainOf(version.id) >= first) continue;
    // Any other request may have failed, although the key has its value from an earlier one.
    const isOwnPut = isUnconditional === 1 || guard !== null;
    if (isOwnPut && hash === hashOf(new KeyValueScan(versions.recordOf(version)).value))
      first = mainOf(version.id);
  }
  return first;
}

function lossOfAbsentKey(
  write: Write,
  { writes, accepted }: CrossCheck,
  lacksRecords: boolean,
): Loss | undefined {
  const { key, entry, hash, guard } = write;
  const later = { first: entry, last: accepted.last };
  // A key exists after a request to create it. If that failed, the key may have had a lease.
  const mustExist = write.isUnconditional === 1 || (guard === 0 && !writes.hasRevocation(later));
  if (hash === null || !(mustExist || (lacksRecords && guard !== null))) return undefined;
  if (writes.rangeDeletion(key, later) !== undefined) return undefined;
  return { kind: "key", key, text: `entry ${entry} wrote it, but its record is lost` };
}

function lossOfPresentKey(
  write: Write,
  version: NewestVersion,
  check: CrossCheck & { readonly firstRevision: number },
): Loss | undefined {
  const { writes, accepted, versions } = check;
  if (versions.lacksValue(version)) return undefined;
  const { key, id } = version;
  const revision = mainOf(id);
  const outdatedBy = ({ entry }: Write): Loss => ({
    kind: "outdated",
    key,
    revision,
    text: `entry ${entry} changed or deleted it, but that change is lost`,
  });
  const successor = writes.guardedBy(key, revision, accepted);
  if (successor !== undefined) return outdatedBy(successor);
  const { value } = new KeyValueScan(versions.recordOf(version));
  if (write.hash === hashOf(value)) return undefined;
  if (write.isUnconditional === 1) return outdatedBy(write);
  // If the record is older than the entries, its key's last write in them has failed. A creation may be their first put.
  const isFromEntries =
    revision > check.firstRevision || (revision === check.firstRevision - 1 && write.guard === 0);
  const mayBeItsPut = isFromEntries && write.bytes === value.length;
  if (!mayBeItsPut || writes.find(key, hashOf(value)).length > 0) return undefined;
  return { kind: "value", key, revision, text: `it differs from the value that entry ${write.entry} wrote` };
}
