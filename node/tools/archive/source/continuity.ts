// Decides whether a member's entries continue the archived Raft log. Indexes and terms alone cannot show that, because a
// restored or recreated cluster repeats them. So the archive remembers an anchor: its last entry that has a unique ID.

import { hexId } from "../../../lib/ids.ts";
import { codecs } from "../../../wire/codecs.ts";
import { WireError } from "../../../wire/error.ts";
import { packedBytesOf, unpackEntries } from "../../../wire/packed-entries.ts";
import type { Entry } from "../../../wire/raft.ts";
import { raftCodecs } from "../../../wire/raft-codec.ts";
import type { Anchor, LogPosition, Mark } from "../format/records.ts";
import { type EntriesUpdate, MismatchError } from "./connection.ts";

/** A new or restored cluster adds its members in this term. Its first leader has a higher one. */
const bootstrapTerm = 1;

export interface NewEntries extends LogPosition {
  /** Encoded as in wire/packed-entries.ts. */
  readonly entries: Uint8Array;
  readonly marks: readonly Mark[];
}

/** The member has the archived history, but has left its cluster with --force-new-cluster. */
export class ForcedError extends MismatchError {
  /** The end of the entries that --force-new-cluster has added. */
  readonly position: LogPosition;

  constructor(endpoint: string, position: LogPosition) {
    super("history", endpoint, "it was started with --force-new-cluster");
    this.position = position;
  }
}

/** Returns the response's entries after `position`. Throws if an entry that is sent again differs from the archive. */
export function newEntriesOf(response: EntriesUpdate, position: LogPosition, endpoint: string): NewEntries {
  const { entries, marks, completeMs } = response;
  let next = Math.min(response.startIndex, position.lastIndex + 1);
  let newStart = 0;
  let lastAnchor: Entry | undefined;
  for (const entry of unpackEntries(entries)) {
    if (entry.index !== next) throw new Error(`the member sent entry ${entry.index}, expected ${next}`);
    next++;
    if (entry.index > position.lastIndex) {
      if (isAnchor(entry)) lastAnchor = entry;
      continue;
    }
    if (contradicts(entry, position))
      throw new MismatchError("history", endpoint, `its entry ${entry.index} differs from the archived one`);
    newStart += packedBytesOf(entry);
  }
  if (completeMs > 0 && next <= position.lastIndex)
    throw new MismatchError("history", endpoint, `its Raft log ends at ${next - 1}, before the archive`);
  return {
    entries: entries.subarray(newStart),
    marks: marks.filter(({ index }) => index > position.lastIndex),
    lastIndex: Math.max(position.lastIndex, next - 1),
    anchor: lastAnchor === undefined ? position.anchor : anchorOf(lastAnchor),
  };
}

/**
 * Looks for entries that --force-new-cluster has added after the anchor. The member's former peers may still run, and give
 * these indexes to other entries. Returns the part of the response that both have in common, and the end of the forced entries.
 */
export function splitAtForcedEntries(
  response: EntriesUpdate,
  { anchor }: LogPosition,
): { readonly common: EntriesUpdate; readonly forced: LogPosition | undefined } {
  const forced: Entry[] = [];
  let commonBytes = 0;
  for (const entry of unpackEntries(response.entries)) {
    if (entry.index > (anchor?.index ?? 0) && isForced(entry)) forced.push(entry);
    else if (forced.length > 0) break;
    else commonBytes += packedBytesOf(entry);
  }
  const [first, last] = [forced[0], forced.at(-1)];
  if (first === undefined || last === undefined) return { common: response, forced: undefined };
  const common = {
    ...response,
    entries: response.entries.subarray(0, commonBytes),
    marks: response.marks.filter(({ index }) => index < first.index),
    completeMs: 0,
    totals: undefined,
  };
  return { common, forced: { lastIndex: last.index, anchor: anchorOf(last) } };
}

/** Whether an entry shows that its Raft log is not the one that ends at `position`. */
export function contradicts(entry: Entry, { anchor, lastIndex }: LogPosition): boolean {
  if (entry.index < (anchor?.index ?? 0) || entry.index > lastIndex) return false;
  const known = entry.index === anchor?.index ? anchor : null;
  const sent = isAnchor(entry) ? anchorOf(entry) : null;
  return known?.term !== sent?.term || known?.requestId !== sent?.requestId;
}

function isAnchor(entry: Entry): boolean {
  return (entry.type === "EntryNormal" && entry.data.length > 0) || isForced(entry);
}

/** A membership change that a client has asked for has the ID of its request. */
function isForced({ type, term, data }: Entry): boolean {
  return type === "EntryConfChange" && term > bootstrapTerm && raftCodecs.ConfChange.decode(data).id === 0n;
}

function anchorOf({ type, index, term, data }: Entry): Anchor {
  if (type === "EntryConfChange")
    return { index, term, requestId: hexId(raftCodecs.ConfChange.decode(data).nodeId) };
  try {
    const { header, ID } = codecs.InternalRaftRequest.decode(data);
    return { index, term, requestId: hexId(BigInt.asUintN(64, header?.ID ?? ID)) };
  } catch (error) {
    // An etcd v2 API request cannot be decoded, so it has no request ID.
    if (error instanceof WireError) return { index, term, requestId: "0" };
    throw error;
  }
}
