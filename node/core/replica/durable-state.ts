// The replication state inside the store: the applied index, its term, and the configuration at that index. It is part
// of every flush, so that the store and its position in the Raft log can never disagree.
// The keys and encodings in the bucket `meta` are etcd's.

import type { Backend } from "../../lib/backend.ts";
import { textOf, utf8 } from "../../lib/bytes.ts";
import { type NodeId, nodeId } from "../../lib/ids.ts";
import { metaKeys } from "../../lib/store-keys.ts";
import type { ConfState } from "../../wire/raft.ts";
import { parseLossless } from "../membership/member.ts";

const appliedIndexKey = utf8(metaKeys.appliedIndex);
const termKey = utf8(metaKeys.appliedTerm);
const confStateKey = utf8(metaKeys.confState);

export interface DurableState {
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState;
}

/** Returns undefined for a store to which no entry was ever applied. */
export function readDurableState(backend: Pick<Backend, "get">): DurableState | undefined {
  const index = backend.get("meta", appliedIndexKey);
  const term = backend.get("meta", termKey);
  const confState = backend.get("meta", confStateKey);
  if (index === undefined || term === undefined || confState === undefined) return undefined;
  return { index: counterOf(index), term: counterOf(term), confState: decodeConfState(textOf(confState)) };
}

/** Returns the applied index, or 0. A store that etcd 3.4 has created can have it without a term and a configuration. */
export function readAppliedIndex(backend: Pick<Backend, "get">): number {
  const index = backend.get("meta", appliedIndexKey);
  return index === undefined ? 0 : counterOf(index);
}

export function writeDurableState(backend: Pick<Backend, "put">, state: DurableState): void {
  backend.put("meta", appliedIndexKey, encodeUint64(state.index));
  backend.put("meta", termKey, encodeUint64(state.term));
  writeConfState(backend, state.confState);
}

/** Writes the ConfState. Callers do so at each change instead of at the next flush, because hashes include it. */
export function writeConfState(backend: Pick<Backend, "put">, confState: ConfState): void {
  backend.put("meta", confStateKey, utf8(encodeConfState(confState)));
}

function encodeUint64(value: number): Uint8Array {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, BigInt(value));
  return bytes;
}

/** Decodes what `encodeUint64` writes. Throws an Error for a wrong length or a value above 2^53. */
export function counterOf(bytes: Uint8Array): number {
  if (bytes.length !== 8) throw new Error(`stored counter of ${bytes.length} bytes, expected 8`);
  const value = new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getBigUint64(0);
  if (value > BigInt(Number.MAX_SAFE_INTEGER)) throw new Error(`stored counter ${value} is above 2^53`);
  return Number(value);
}

function encodeConfState(state: ConfState): string {
  const fields: string[] = [];
  const add = (name: string, ids: readonly NodeId[]): void => {
    if (ids.length > 0) fields.push(`"${name}":[${ids.join(",")}]`);
  };
  add("voters", state.voters);
  add("learners", state.learners);
  add("voters_outgoing", state.votersOutgoing);
  add("learners_next", state.learnersNext);
  fields.push(`"auto_leave":${state.autoLeave}`);
  return `{${fields.join(",")}}`;
}

/** Decodes a stored ConfState. Throws an Error that quotes the text if it is invalid. */
export function decodeConfState(text: string): ConfState {
  const fields = parseLossless(text) as Readonly<Record<string, unknown>>;
  const ids = (name: string): readonly NodeId[] => {
    const value = fields[name] ?? [];
    if (!Array.isArray(value) || value.some((id) => typeof id !== "bigint")) {
      throw new Error(`stored configuration: "${name}" is not a list of ids: ${text}`);
    }
    return value.map((id: bigint) => nodeId(id));
  };
  return {
    voters: ids("voters"),
    learners: ids("learners"),
    votersOutgoing: ids("voters_outgoing"),
    learnersNext: ids("learners_next"),
    autoLeave: fields["auto_leave"] === true,
  };
}
