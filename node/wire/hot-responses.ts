// Hand-written encoders for the responses on hot paths. They compute the size first, then write once into a buffer of
// exactly that size. Stored KeyValues and encoded events are copied in unchanged. The bytes are the same as those of
// the generic codec.

import { emptyBytes, utf8 } from "../lib/bytes.ts";
import type { NodeId } from "../lib/ids.ts";
import type { Pieces } from "./codec.ts";
import {
  bytesFieldSizeUnlessEmpty,
  encoderOf,
  newMessage,
  numberFieldSizeUnlessZero,
  sizedFieldSize,
  varintTag,
  writeBytesField,
  writeBytesFieldUnlessEmpty,
  writeFieldStart,
  writeNumberFieldUnlessZero,
} from "./fields.ts";
import { keyValueSize, writeKeyValue } from "./hot-kv.ts";
import { bigintSize, writeBigint } from "./int64.ts";
import type {
  KeyValue,
  OutgoingDeleteRangeResponse,
  OutgoingEvent,
  OutgoingLeaseKeepAliveResponse,
  OutgoingPutResponse,
  OutgoingRangeResponse,
  OutgoingRangeStreamResponse,
  OutgoingWatchResponse,
  ResponseHeader,
  SharedRangeResponse,
} from "./rpc.ts";

type OrEncoded<T> = T | Uint8Array;
/** A response header. The generic types also allow encoded bytes here, but in practice it is a plain object. */
type Header = OrEncoded<ResponseHeader> | undefined;

export function putResponseSize({ header, prevKv }: OutgoingPutResponse): number {
  return headerFieldSize(header) + (prevKv === undefined ? 0 : sizedFieldSize(kvSize(prevKv)));
}

export function writePutResponse(target: Uint8Array, offset: number, response: OutgoingPutResponse): number {
  const at = writeHeaderField(target, offset, response.header);
  return response.prevKv === undefined ? at : writeKvField(target, at, 2, response.prevKv);
}

export function deleteRangeResponseSize({ header, deleted, prevKvs }: OutgoingDeleteRangeResponse): number {
  let size = headerFieldSize(header) + numberFieldSizeUnlessZero(deleted);
  for (const kv of prevKvs) size += sizedFieldSize(kvSize(kv));
  return size;
}

export function writeDeleteRangeResponse(
  target: Uint8Array,
  offset: number,
  response: OutgoingDeleteRangeResponse,
): number {
  let at = writeHeaderField(target, offset, response.header);
  at = writeNumberFieldUnlessZero(target, at, 2, response.deleted);
  for (const kv of response.prevKvs) at = writeKvField(target, at, 3, kv);
  return at;
}

/** A RangeResponse, either plain or with already encoded KeyValues that it shares with identical requests. */
type AnyRangeResponse = OutgoingRangeResponse | SharedRangeResponse;

export const encodeRangeResponse = encoderOf(rangeResponseSize, writeRangeResponse).encode;

/** The size from which a SharedRangeResponse is sent in chunks instead of being copied into one buffer. */
const chunkedResponseBytesMin = 64 * 1024;

export function rangeResponsePieces(response: AnyRangeResponse): Pieces | undefined {
  if (!("shared" in response) || response.shared.size < chunkedResponseBytesMin) return undefined;
  const { header, shared } = response;
  const head = new Uint8Array(headerFieldSize(header));
  writeHeaderField(head, 0, header);
  const pieces = shared.pieces();
  let isBegun = false;
  return {
    size: head.length + pieces.size,
    readMore: pieces.readMore,
    next() {
      if (isBegun) return pieces.next();
      isBegun = true;
      return head;
    },
  };
}

export function encodeRangeStreamResponse(response: OutgoingRangeStreamResponse): Uint8Array {
  const part = response.rangeResponse;
  if (part === undefined) return new Uint8Array(0);
  const size = part instanceof Uint8Array ? part.length : rangeResponseSize(part);
  const target = newMessage(sizedFieldSize(size));
  const at = writeFieldStart(target, 0, 1, size);
  if (part instanceof Uint8Array) target.set(part, at);
  else writeRangeResponse(target, at, part);
  return target;
}

/** Encodes an event. The watch hub does so once per event, and all watchers that get the event share the bytes. */
export function encodeEvent(event: OutgoingEvent): Uint8Array {
  const target = new Uint8Array(eventSize(event));
  writeEvent(target, 0, event);
  return target;
}

export function watchResponseSize(response: OutgoingWatchResponse): number {
  return (
    headerFieldSize(response.header) +
    idFieldSize(response.watchId) +
    (response.created ? 2 : 0) +
    (response.canceled ? 2 : 0) +
    numberFieldSizeUnlessZero(response.compactRevision) +
    bytesFieldSizeUnlessEmpty(reasonOf(response)) +
    (response.fragment ? 2 : 0) +
    watchEventsSize(response.events)
  );
}

/** Returns the size of the `events` fields of a response. */
export function watchEventsSize(events: Events): number {
  return isShared(events) ? encodedEvents(events).length : eventsSize(events);
}

/** Writes a WatchResponse (hot path). Responses with the same long event list share the encoding of that list. */
export function writeWatchResponse(
  target: Uint8Array,
  offset: number,
  response: OutgoingWatchResponse,
): number {
  let at = writeHeaderField(target, offset, response.header);
  at = writeIdField(target, at, 2, response.watchId);
  at = writeNumberFieldUnlessZero(target, at, 3, response.created ? 1 : 0);
  at = writeNumberFieldUnlessZero(target, at, 4, response.canceled ? 1 : 0);
  at = writeNumberFieldUnlessZero(target, at, 5, response.compactRevision);
  at = writeBytesFieldUnlessEmpty(target, at, 6, reasonOf(response));
  at = writeNumberFieldUnlessZero(target, at, 7, response.fragment ? 1 : 0);
  if (!isShared(response.events)) return writeEvents(target, at, response.events);
  const events = encodedEvents(response.events);
  target.set(events, at);
  return at + events.length;
}

function reasonOf({ cancelReason }: OutgoingWatchResponse): Uint8Array {
  return cancelReason === "" ? emptyBytes : utf8(cancelReason);
}

type Events = OutgoingWatchResponse["events"];

/** Says whether a list's encoding is cached. Few or large events are cheaper to copy one by one. */
function isShared(events: Events): boolean {
  return events.length >= 8 && (encodedLists.has(events) || eventsSize(events) <= events.length * 2048);
}

/** The cached encoding of each event list. Caching only the latest list would miss when watch streams interleave. */
const encodedLists = new WeakMap<Events, Uint8Array>();

/** Returns the `events` fields of a response, encoded one after the other. Callers with the same list share the bytes. */
export function encodedEvents(events: Events): Uint8Array {
  const known = encodedLists.get(events);
  if (known !== undefined) return known;
  const target = new Uint8Array(eventsSize(events));
  writeEvents(target, 0, events);
  // The cache is keyed by array identity, which is safe because the event list of a response is never modified.
  encodedLists.set(events, target);
  return target;
}

function eventsSize(events: Events): number {
  let size = 0;
  for (const event of events) {
    size += sizedFieldSize(event instanceof Uint8Array ? event.length : eventSize(event));
  }
  return size;
}

function writeEvents(target: Uint8Array, offset: number, events: Events): number {
  let at = offset;
  for (const event of events) {
    if (event instanceof Uint8Array) at = writeBytesField(target, at, 11, event);
    else at = writeEvent(target, writeFieldStart(target, at, 11, eventSize(event)), event);
  }
  return at;
}

export function leaseKeepAliveResponseSize({ header, ID, TTL }: OutgoingLeaseKeepAliveResponse): number {
  return headerFieldSize(header) + idFieldSize(ID) + numberFieldSizeUnlessZero(TTL);
}

export function writeLeaseKeepAliveResponse(
  target: Uint8Array,
  offset: number,
  { header, ID, TTL }: OutgoingLeaseKeepAliveResponse,
): number {
  const at = writeIdField(target, writeHeaderField(target, offset, header), 2, ID);
  return writeNumberFieldUnlessZero(target, at, 3, TTL);
}

export function rangeResponseSize(response: AnyRangeResponse): number {
  if ("shared" in response) return headerFieldSize(response.header) + response.shared.size;
  let size =
    headerFieldSize(response.header) + (response.more ? 2 : 0) + numberFieldSizeUnlessZero(response.count);
  for (const kv of response.kvs) size += sizedFieldSize(kvSize(kv));
  return size;
}

export function writeRangeResponse(target: Uint8Array, offset: number, response: AnyRangeResponse): number {
  let at = writeHeaderField(target, offset, response.header);
  if ("shared" in response) return writePieces(target, at, response.shared.pieces());
  for (const kv of response.kvs) at = writeKvField(target, at, 2, kv);
  at = writeNumberFieldUnlessZero(target, at, 3, response.more ? 1 : 0);
  return writeNumberFieldUnlessZero(target, at, 4, response.count);
}

function writePieces(target: Uint8Array, offset: number, pieces: Pieces): number {
  let at = offset;
  for (let piece = pieces.next(); piece !== undefined; piece = pieces.next()) {
    target.set(piece, at);
    at += piece.length;
  }
  return at;
}

function eventSize(event: OutgoingEvent): number {
  const { type, kv, prevKv } = event;
  return (
    numberFieldSizeUnlessZero(type) +
    (kv === undefined ? 0 : sizedFieldSize(kvSize(kv))) +
    (prevKv === undefined ? 0 : sizedFieldSize(kvSize(prevKv)))
  );
}

function writeEvent(target: Uint8Array, offset: number, event: OutgoingEvent): number {
  let at = writeNumberFieldUnlessZero(target, offset, 1, event.type);
  if (event.kv !== undefined) at = writeKvField(target, at, 2, event.kv);
  return event.prevKv === undefined ? at : writeKvField(target, at, 3, event.prevKv);
}

function kvSize(kv: OrEncoded<KeyValue>): number {
  return kv instanceof Uint8Array ? kv.length : keyValueSize(kv);
}

function writeKvField(target: Uint8Array, offset: number, field: number, kv: OrEncoded<KeyValue>): number {
  if (kv instanceof Uint8Array) return writeBytesField(target, offset, field, kv);
  return writeKeyValue(target, writeFieldStart(target, offset, field, keyValueSize(kv)), kv);
}

export function headerFieldSize(header: Header): number {
  return header === undefined ? 0 : sizedFieldSize(headerSize(header));
}

function headerSize(header: OrEncoded<ResponseHeader>): number {
  if (header instanceof Uint8Array) return header.length;
  return (
    encodedIdsOf(header).length +
    numberFieldSizeUnlessZero(header.revision) +
    numberFieldSizeUnlessZero(header.raftTerm)
  );
}

export function writeHeaderField(target: Uint8Array, offset: number, header: Header): number {
  if (header === undefined) return offset;
  if (header instanceof Uint8Array) return writeBytesField(target, offset, 1, header);
  const at = writeFieldStart(target, offset, 1, headerSize(header));
  const ids = encodedIdsOf(header);
  if (ids.length > 0) target.set(ids, at);
  const afterRevision = writeNumberFieldUnlessZero(target, at + ids.length, 3, header.revision);
  return writeNumberFieldUnlessZero(target, afterRevision, 4, header.raftTerm);
}

// Every header of a member carries the same two IDs, so their encoding is cached.
let lastClusterId = 0n;
let lastMemberId = 0n as NodeId;
let lastEncodedIds = new Uint8Array(0);

/** Returns the encoding of `cluster_id` and `member_id`, the first two fields of a header. */
function encodedIdsOf(header: ResponseHeader): Uint8Array {
  const { clusterId, memberId } = header;
  // The headers inside a transaction's response have no ids.
  if (clusterId === 0n && memberId === 0n) return emptyBytes;
  if (clusterId !== lastClusterId || memberId !== lastMemberId) {
    const ids = new Uint8Array(idFieldSize(clusterId) + idFieldSize(memberId));
    writeIdField(ids, writeIdField(ids, 0, 1, clusterId), 2, memberId);
    lastEncodedIds = ids;
    lastClusterId = clusterId;
    lastMemberId = memberId;
  }
  return lastEncodedIds;
}

function idFieldSize(id: bigint): number {
  return id === 0n ? 0 : 1 + bigintSize(id);
}

function writeIdField(target: Uint8Array, offset: number, field: number, id: bigint): number {
  if (id === 0n) return offset;
  target[offset] = varintTag(field);
  return writeBigint(target, offset + 1, id);
}
