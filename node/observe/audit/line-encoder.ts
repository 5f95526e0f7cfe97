// Encodes audit entries as JSON lines, one after the other in one buffer. This is the hot path of every put while the
// audit log is on (test/bench/audit-cost.ts), so it builds no strings: it copies cached fragments and the key's bytes.

import type { AuditEntry, KeyOperation, Subject } from "../../api/audit/entry.ts";
import { utf8 } from "../../lib/bytes.ts";
import { hexId } from "../../lib/ids.ts";
import type { RemoteClient } from "../../lib/net/remote-client.ts";
import { bytesOfString } from "../../lib/text/go-string.ts";
import { cutKeyText, keyText } from "../../lib/text/key-text.ts";
import { writeKeyJson } from "./key-json.ts";
import { isLimited } from "./rejection-limit.ts";

/** It holds 128 operations, the default of `--max-txn-ops`, with keys of the length that Kubernetes uses. */
export const lineBytesMax = 32 * 1024;
/** Longer keys and names are cut. Escapes make a text up to 7 times as long, and the other fields still fit in a line. */
const keyBytesMax = 1024;
const nameBytesMax = 256;
/** The part of a line that is kept free for the fields after the keys, of which the longest is the error. */
const tailBytesMax = 2 * 1024;
/** Every line repeats the prefixes, so that any excerpt of the log tells which writes it can contain. */
const prefixesBytesMax = 256;
/** An operation is encoded before it is known to fit, so the buffer has space for one more. */
const operationBytesMax = 15 * keyBytesMax;

interface LineLimits {
  /** The length of the line up to the end of its last operation. */
  readonly keysEndBytesMax: number;
  /** The length at which a key outside the operations is cut, such as that of a permission. */
  readonly detailKeyBytesMax: number;
}

const fullLimits: LineLimits = {
  keysEndBytesMax: lineBytesMax - tailBytesMax,
  detailKeyBytesMax: keyBytesMax,
};
/** With its error, the line of a rejected or failed request has up to 2 KiB, unless its names are full of escapes. */
const rejectionLimits: LineLimits = { keysEndBytesMax: 1600, detailKeyBytesMax: nameBytesMax };

const ops = ["put", "delete", "get", "compare", "watch", "list"] as const;
const operationStarts = fragments(ops, (op) => `{"op":"${op}","key":`);
const outcomes = fragments(
  ["ok", "rejected", "unknown", "failed"] as const,
  (outcome) => `,"outcome":"${outcome}","revision":`,
);
const keysStart = utf8(`,"keys":[`);
const rangeEndStart = utf8(`,"rangeEnd":`);
const [comma, zero] = [0x2c, 0x30];
const [closingBracket, closingBrace, lineFeed] = [0x5d, 0x7d, 0x0a];

/** The part of a line between its time and its subject. It is the same for most requests of a connection. */
interface Head extends Pick<AuditEntry, "kind" | "method" | "user" | "client"> {
  readonly bytes: Uint8Array;
}

/** The member whose lines are encoded. */
export interface LineSource {
  readonly memberName: string;
  /** The prefixes to which its audit log is limited, if any. */
  readonly prefixes?: readonly Uint8Array[];
}

export class LineEncoder {
  readonly #buffer: Buffer;
  /** The fields that are the same in all lines. */
  readonly #sourceJson: string;
  /** The end of the last complete line. */
  #length = 0;
  #at = 0;
  #second = Number.NaN;
  #secondFragment: Uint8Array = new Uint8Array();
  #lastHead: Head | undefined;
  /** The heads of each connection, by method. They live as long as the connection, so each has a bounded size. */
  readonly #heads = new WeakMap<RemoteClient, Map<string, Head>>();

  /** The caller must take the lines once they have reached `batchBytes`. */
  constructor({ memberName, prefixes = [] }: LineSource, batchBytes: number) {
    this.#sourceJson = `"member":${nameJson(memberName)}${prefixesJson(prefixes)}`;
    this.#buffer = Buffer.alloc(batchBytes + lineBytesMax + operationBytesMax);
  }

  get length(): number {
    return this.#length;
  }

  /** Returns the lines and empties the buffer. The bytes are valid until the next `append`. */
  take(): Uint8Array {
    const lines = this.#buffer.subarray(0, this.#length);
    this.#length = 0;
    return lines;
  }

  append(entry: AuditEntry, wallMs: number): void {
    const { subject, error } = entry;
    const limits = isLimited(entry.outcome) ? rejectionLimits : fullLimits;
    this.#at = this.#length;
    this.#time(wallMs);
    if (this.#lastHead === undefined || !isHeadOf(this.#lastHead, entry))
      this.#lastHead = this.#headOf(entry);
    this.#bytes(this.#lastHead.bytes);
    if (subject.details !== undefined) this.#details(subject.details, limits);
    if (subject.keys !== undefined) this.#keys(subject.keys, subject.omittedKeys ?? 0, limits);
    this.#bytes(outcomes[entry.outcome]);
    this.#integer(entry.revision);
    if (error !== undefined) this.#details({ code: error.code, error: error.message }, limits);
    this.#byte(closingBrace);
    this.#byte(lineFeed);
    this.#length = this.#at;
  }

  /** Writes the start of the line, up to the milliseconds of its time. */
  #time(wallMs: number): void {
    const second = Math.floor(wallMs / 1000);
    if (second !== this.#second) {
      this.#second = second;
      this.#secondFragment = utf8(`{"ts":"${new Date(wallMs).toISOString().slice(0, -"000Z".length)}`);
    }
    this.#bytes(this.#secondFragment);
    this.#digits(wallMs - second * 1000, 3);
  }

  #headOf(entry: AuditEntry): Head {
    const { kind, method, user, client } = entry;
    const heads = client === undefined ? undefined : this.#heads.get(client);
    const known = heads?.get(method);
    if (known !== undefined && isHeadOf(known, entry)) return known;
    const request = `Z","audit":"${kind}","method":"${method}",${this.#sourceJson}`;
    const bytes = utf8(`${request},"user":${nameJson(user)},"remote":${nameJson(client?.remote ?? "")}`);
    const head = { kind, method, user: boundedCopyOf(user), client, bytes };
    if (client !== undefined) this.#heads.set(client, (heads ?? new Map()).set(method, head));
    return head;
  }

  #details(details: NonNullable<Subject["details"]>, limits: LineLimits): void {
    for (const name in details) {
      const value = details[name];
      if (value === undefined) continue;
      if (value instanceof Uint8Array) {
        this.#text(`,"${name}":`);
        this.#key(value, limits.detailKeyBytesMax);
      } else this.#text(`,"${name}":${typeof value === "string" ? nameJson(value) : value}`);
    }
  }

  /** If the operations do not all fit, the deletes come first, so that other operations cannot hide them. */
  #keys(operations: readonly KeyOperation[], unknownCount: number, limits: LineLimits): void {
    this.#bytes(keysStart);
    const start = this.#at;
    let count = this.#operations(operations, limits);
    if (count < operations.length) {
      this.#at = start;
      count = this.#operations(
        operations.toSorted((a, b) => rankOf(a) - rankOf(b)),
        limits,
      );
    }
    this.#byte(closingBracket);
    const omittedCount = unknownCount + operations.length - count;
    if (omittedCount > 0) this.#text(`,"omittedKeys":${omittedCount}`);
  }

  /** Writes as many operations as fit in the line, and returns their number. */
  #operations(operations: readonly KeyOperation[], limits: LineLimits): number {
    const end = this.#length + limits.keysEndBytesMax;
    let count = 0;
    for (const operation of operations) {
      const start = this.#at;
      if (count > 0) this.#byte(comma);
      this.#operation(operation);
      if (this.#at > end) {
        this.#at = start;
        break;
      }
      count++;
    }
    return count;
  }

  #operation({ op, key, rangeEnd, lease, deleted }: KeyOperation): void {
    this.#bytes(operationStarts[op]);
    this.#key(key, keyBytesMax);
    if (rangeEnd.length > 0) {
      this.#bytes(rangeEndStart);
      this.#key(rangeEnd, keyBytesMax);
    }
    if (lease !== undefined) this.#text(`,"lease":"${hexId(lease).padStart(16, "0")}"`);
    if (deleted !== undefined) this.#text(`,"deleted":${deleted}`);
    this.#byte(closingBrace);
  }

  #key(key: Uint8Array, bytesMax: number): void {
    this.#at = writeKeyJson(this.#buffer, this.#at, key, bytesMax);
  }

  #integer(value: number): void {
    let count = 1;
    for (let limit = 10; value >= limit; limit *= 10) count++;
    this.#digits(value, count);
  }

  #digits(value: number, count: number): void {
    let rest = value;
    for (let i = this.#at + count - 1; i >= this.#at; i--) {
      const higher = Math.floor(rest / 10);
      this.#buffer[i] = zero + (rest - higher * 10);
      rest = higher;
    }
    this.#at += count;
  }

  #byte(byte: number): void {
    this.#buffer[this.#at++] = byte;
  }

  #bytes(bytes: Uint8Array): void {
    this.#buffer.set(bytes, this.#at);
    this.#at += bytes.length;
  }

  #text(text: string): void {
    this.#at += this.#buffer.write(text, this.#at);
  }
}

function isHeadOf(head: Head, { kind, method, user, client }: AuditEntry): boolean {
  return head.client === client && head.method === method && head.user === user && head.kind === kind;
}

/**
 * Returns the part of a name that decides its text in a line. The result is a copy, because V8 keeps a whole string, such
 * as a request's body, in memory for as long as a slice of it is used.
 */
function boundedCopyOf(name: string): string {
  return Buffer.from(name.slice(0, nameBytesMax + 1), "utf16le").toString("utf16le");
}

function rankOf({ op }: KeyOperation): number {
  return op === "delete" ? 0 : op === "put" ? 1 : 2;
}

/** Lists the prefixes that fit, and counts the rest. A prefix is never cut, because it would then cover more keys. */
function prefixesJson(prefixes: readonly Uint8Array[]): string {
  if (prefixes.length === 0) return "";
  const listed: string[] = [];
  for (const text of prefixes.map(keyText))
    if (Buffer.byteLength(JSON.stringify([...listed, text])) <= prefixesBytesMax) listed.push(text);
  const omittedCount = prefixes.length - listed.length;
  return `,"prefixes":${JSON.stringify(listed)}${omittedCount === 0 ? "" : `,"omittedPrefixes":${omittedCount}`}`;
}

/** Matches a name of printable ASCII without quotes and backslashes. */
const plainName = /^[ !#-[\]-~]*$/;

function nameJson(name: string): string {
  if (name.length <= nameBytesMax && plainName.test(name)) return `"${name}"`;
  return JSON.stringify(cutKeyText(bytesOfString(name.slice(0, nameBytesMax + 1)), nameBytesMax));
}

function fragments<Name extends string>(
  names: readonly Name[],
  textOf: (name: Name) => string,
): Readonly<Record<Name, Uint8Array>> {
  return Object.fromEntries(names.map((name) => [name, utf8(textOf(name))])) as Record<Name, Uint8Array>;
}
