// Decodes entries and HardStates from the WAL. The checksum does not cover a record's type, one bit tells these two types
// apart, and their first three fields have the same numbers. So each decoder also rejects what only the other type can be.

import { WireError } from "../../wire/error.ts";
import type { Entry, HardState } from "../../wire/raft.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";

/** Throws WireError. A HardState of term 1 or 2 would be read as a membership change without data. */
export function entryOfRecord(data: Uint8Array): Entry {
  const entry = raftCodecs.Entry.decode(data);
  if (entry.type !== "EntryNormal" && entry.data.length === 0)
    throw new WireError(0, "a membership change with data");
  return entry;
}

/** Throws WireError. An entry would be read as a HardState of term 0, or has a further field. */
export function hardStateOfRecord(data: Uint8Array): HardState {
  const state = raftCodecs.HardState.decode(data);
  if (state.term === 0 && state.commit > 0) throw new WireError(0, "a HardState with a term");
  if (data.length > raftCodecs.HardState.size(state)) throw new WireError(0, "a HardState with three fields");
  return state;
}
