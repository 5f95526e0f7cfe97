// Formats responses as etcdctl does, byte for byte, so that scripts can read the output of either program.

import { concatBytes, utf8 } from "../../lib/bytes.ts";
import { EventType, type KeyValue, type RangeResponse, type WatchResponse } from "../../wire/rpc.ts";

export type Line = string | Uint8Array;

/** `isHex` applies to keys and values, which are the lines of bytes. */
export function joinLines(lines: readonly Line[], isHex: boolean): Uint8Array {
  const lineFeed = utf8("\n");
  const shown = (bytes: Uint8Array) =>
    isHex ? utf8(Buffer.from(bytes).toString("hex").replace(/../g, "\\x$&")) : bytes;
  return concatBytes(
    lines.flatMap((line) => [typeof line === "string" ? utf8(line) : shown(line), lineFeed]),
  );
}

export function countFields({ header, more, count }: RangeResponse, isHex: boolean): readonly Line[] {
  const [ClusterID, MemberID] = [header?.clusterId, header?.memberId].map((id) =>
    id?.toString(isHex ? 16 : 10),
  );
  const fields = {
    ClusterID,
    MemberID,
    Revision: header?.revision,
    RaftTerm: header?.raftTerm,
    More: more,
    Count: count,
  };
  return Object.entries(fields).map(([name, value]) => `"${name}" : ${value}`);
}

export function kvLines(kv: KeyValue | undefined): readonly Line[] {
  return kv === undefined ? [] : [kv.key, kv.value];
}

export function eventLines({ events }: WatchResponse): readonly Line[] {
  return events.flatMap(({ type, prevKv, kv }) => [
    type === EventType.DELETE ? "DELETE" : "PUT",
    ...kvLines(prevKv),
    ...kvLines(kv),
  ]);
}

/** Encodes a message as Go's encoding/json does. Unlike in the gateway's JSON, 64-bit integers and enums are numbers. */
export function goJson(value: unknown): string {
  if (value instanceof Uint8Array) return `"${Buffer.from(value).toString("base64")}"`;
  if (Array.isArray(value)) return `[${value.map(goJson).join()}]`;
  if (typeof value === "bigint") return String(value);
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  const fields = Object.entries(value)
    .filter(([, field]) => field && field.length !== 0)
    .map(([name, field]) => `"${name.replace(/[A-Z]/g, "_$&").toLowerCase()}":${goJson(field)}`);
  return `{${fields.join()}}`;
}

/** For a watch, etcdctl prints a struct of the Go client, whose field names differ from the message's. */
export function watchJson({ header, events, compactRevision, canceled }: WatchResponse): string {
  return `{"Header":${goJson(header ?? {})},"Events":${goJson(events)},"CompactRevision":${compactRevision},"Canceled":${canceled},"Created":false}`;
}
