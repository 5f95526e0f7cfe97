// Hand-written codec for the Raft entries of puts and transactions. Each is an InternalRaftRequest with one operation
// and a header. Values and bytes are the same as those of the generic codec.

import { emptyBytes, equalBytes } from "../lib/bytes.ts";
import { Slab } from "../lib/collections/slab.ts";
import { bytesOfString } from "../lib/text/go-string.ts";
import { entryNestingLevelsMax } from "./codec.ts";
import {
  bytesFieldSizeUnlessEmpty,
  numberFieldSizeUnlessZero,
  sizedFieldSize,
  writeBytesFieldUnlessEmpty,
  writeFieldStart,
  writeNumberFieldUnlessZero,
} from "./fields.ts";
import { putRequestSize, readPutRequest, writePutRequest } from "./hot-requests.ts";
import { readTxnRequest, txnRequestSize, writeTxnRequest } from "./hot-txn.ts";
import { numberSize, varintSize, writeNumber, writeVarint } from "./int64.ts";
import { Reader } from "./reader.ts";
import type { PutRequest, TxnRequest } from "./rpc.ts";

/** The field numbers of `put` and `txn` in InternalRaftRequest, and their tags. */
const putField = 4;
const putTag = 34;
const txnField = 6;
const txnTag = 50;
/** The tag of InternalRaftRequest.header, which is field 100. */
const headerTag = 802;
const headerTagBytes = [0xa2, 0x06] as const;
/** Tags and field numbers of RequestHeader. */
const idTag = 8;
const usernameField = 2;
const usernameTag = 18;
const authRevisionField = 3;
const authRevisionTag = 24;

/** A request ID as two unsigned 32-bit halves. A bigint would take as much CPU time as the rest of the header. */
export interface EntryId {
  readonly idLow: number;
  readonly idHigh: number;
}

/** The RequestHeader of a Raft entry: the request ID and its user. `username` is empty while auth is disabled. */
export interface EntryHead extends EntryId {
  readonly username: string;
  readonly authRevision: number;
}

export interface PutEntry extends EntryHead {
  readonly put: PutRequest;
}

export interface TxnEntry extends EntryHead {
  readonly txn: TxnRequest;
}

export function encodePutEntry(entry: PutEntry): Uint8Array {
  const { put } = entry;
  const size = putRequestSize(put);
  const headSize = headSizeOf(entry);
  const target = newEntry(size, headSize);
  const at = writePutRequest(target, writeFieldStart(target, 0, putField, size), put);
  writeHead(target, at, headSize, entry);
  return target;
}

export function encodeTxnEntry(entry: TxnEntry): Uint8Array {
  const { txn } = entry;
  const size = txnRequestSize(txn);
  const headSize = headSizeOf(entry);
  const target = newEntry(size, headSize);
  const at = writeTxnRequest(target, writeFieldStart(target, 0, txnField, size), txn);
  writeHead(target, at, headSize, entry);
  return target;
}

/**
 * Decodes an entry in the layout of `encodePutEntry` or `encodeTxnEntry`. Returns undefined for other entries, which
 * need the generic codec. Keys and values are views of `bytes`. Throws WireError where the generic codec would.
 */
export function decodeHotEntry(bytes: Uint8Array): PutEntry | TxnEntry | undefined {
  const reader = new Reader(bytes);
  if (bytes.length === 0) return undefined;
  const tag = reader.tag();
  if (tag !== putTag && tag !== txnTag) return undefined;
  const length = reader.length();
  const start = reader.position;
  reader.position = start + length;
  const head = readHead(reader);
  if (head === undefined) return undefined;
  const { idLow, idHigh, username, authRevision } = head;
  reader.position = start;
  reader.end = start + length;
  if (tag === putTag) return { idLow, idHigh, username, authRevision, put: readPutRequest(reader) };
  return { idLow, idHigh, username, authRevision, txn: readTxnRequest(reader, entryNestingLevelsMax - 1) };
}

/**
 * The slab allocator for Raft entries. Raft keeps thousands of entries and drops them in order, so each block is freed
 * as a whole. A separate buffer for each entry of a few kilobytes would make V8 run GC far more often.
 */
const entrySlab = new Slab(128 * 1024);

function newEntry(operationSize: number, headSize: number): Uint8Array {
  return entrySlab.take(
    sizedFieldSize(operationSize) + headerTagBytes.length + numberSize(headSize) + headSize,
  );
}

/** Returns the size of the encoded RequestHeader in bytes. */
function headSizeOf({ idLow, idHigh, username, authRevision }: EntryHead): number {
  const idSize = idLow === 0 && idHigh === 0 ? 0 : 1 + varintSize(idLow, idHigh);
  if (username === "" && authRevision === 0) return idSize;
  return idSize + bytesFieldSizeUnlessEmpty(bytesOfName(username)) + numberFieldSizeUnlessZero(authRevision);
}

function writeHead(target: Uint8Array, offset: number, headSize: number, head: EntryHead): void {
  const { idLow, idHigh, username, authRevision } = head;
  target[offset] = headerTagBytes[0];
  target[offset + 1] = headerTagBytes[1];
  let at = writeNumber(target, offset + 2, headSize);
  if (idLow !== 0 || idHigh !== 0) {
    target[at] = idTag;
    at = writeVarint(target, at + 1, idLow, idHigh);
  }
  if (username === "" && authRevision === 0) return;
  at = writeBytesFieldUnlessEmpty(target, at, usernameField, bytesOfName(username));
  writeNumberFieldUnlessZero(target, at, authRevisionField, authRevision);
}

/** Reads the RequestHeader. Returns undefined unless it is the entry's last field and its own fields are in order. */
function readHead(reader: Reader): EntryHead | undefined {
  if (reader.position === reader.end || reader.tag() !== headerTag) return undefined;
  if (reader.length() !== reader.end - reader.position) return undefined;
  let idLow = 0;
  let idHigh = 0;
  let username = "";
  let authRevision = 0;
  let tag = nextTag(reader);
  if (tag === idTag) {
    reader.readHalves();
    idLow = reader.low;
    idHigh = reader.high;
    tag = nextTag(reader);
  }
  if (tag === usernameTag) {
    username = readName(reader);
    tag = nextTag(reader);
  }
  if (tag === authRevisionTag) {
    authRevision = reader.uint64();
    tag = nextTag(reader);
  }
  return tag === 0 ? { idLow, idHigh, username, authRevision } : undefined;
}

/** Returns the next tag, or zero at the end of the message. */
function nextTag(reader: Reader): number {
  return reader.position === reader.end ? 0 : reader.tag();
}

/** Caches the last user name, decoded and encoded. Most requests come from the same user as the previous one. */
let lastName = "";
let lastNameBytes = emptyBytes;

function bytesOfName(name: string): Uint8Array {
  if (name !== lastName) {
    lastNameBytes = bytesOfString(name);
    lastName = name;
  }
  return lastNameBytes;
}

function readName(reader: Reader): string {
  const start = reader.position;
  const bytes = reader.view();
  if (equalBytes(bytes, lastNameBytes)) return lastName;
  reader.position = start;
  const name = reader.text();
  bytesOfName(name);
  return name;
}
