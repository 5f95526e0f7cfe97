// Encodes queries for A, AAAA, SRV and PTR records, and decodes their responses (RFC 1035, section 4).

import { SocketAddress } from "node:net";

export interface Service {
  readonly priority: number;
  readonly port: number;
  /** The target, without a trailing dot. */
  readonly name: string;
}

export interface RecordKind<T> {
  readonly type: number;
  /** Decodes the record's data at `offset`. Returns undefined if it has no valid host name. */
  decode(message: Buffer, offset: number): T | undefined;
}

export interface Question<T> {
  readonly name: string;
  readonly kind: RecordKind<T>;
}

export const ipv4Records: RecordKind<string> = {
  type: 1,
  decode: (message, offset) => [0, 1, 2, 3].map((i) => message.readUInt8(offset + i)).join("."),
};

export const ipv6Records: RecordKind<string> = {
  type: 28,
  decode(message, offset) {
    const groups = Array.from({ length: 8 }, (_, i) => message.readUInt16BE(offset + 2 * i).toString(16));
    return new SocketAddress({ address: groups.join(":"), family: "ipv6" }).address;
  },
};

export const pointerRecords: RecordKind<string> = { type: 12, decode: hostNameAt };

export const serviceRecords: RecordKind<Service> = {
  type: 33,
  decode(message, offset) {
    const name = hostNameAt(message, offset + 6);
    if (name === undefined) return undefined;
    return { priority: message.readUInt16BE(offset), port: message.readUInt16BE(offset + 4), name };
  },
};

const headerBytes = 12;
const flags = {
  response: 0x8000,
  authoritative: 0x400,
  truncated: 0x200,
  recursionDesired: 0x100,
  recursionAvailable: 0x80,
  responseCode: 0xf,
} as const;
const [noError, noSuchName] = [0, 3];
const internetClass = 1;
/** An EDNS record (RFC 6891) that accepts 1,232 bytes over UDP, as Go does. Firewalls may drop DNS over TCP. */
const ednsRecord = Buffer.of(0, 0, 41, 0x04, 0xd0, 0, 0, 0, 0, 0, 0);
/** A name has at most 127 labels, and a pointer may precede each. More steps mean that the pointers form a loop. */
const nameStepsMax = 255;

/** Returns undefined for a name that cannot exist in DNS. */
export function encodeQuery(id: number, { name, kind }: Question<unknown>): Buffer | undefined {
  const relative = name.replace(/\.$/, "");
  const labels = relative.split(".");
  if (relative.length > 253 || !labels.every(isLabel)) return undefined;
  const words = (...values: number[]) => Buffer.from(values.flatMap((value) => [value >> 8, value & 0xff]));
  return Buffer.concat([
    words(id, flags.recursionDesired, 1, 0, 0, 1),
    ...[...labels, ""].map((label) => Buffer.from(String.fromCharCode(label.length) + label, "latin1")),
    words(kind.type, internetClass),
    ednsRecord,
  ]);
}

/** Checks that `message` is a response with the ID and the question of `query`. */
export function isResponseTo(query: Buffer, message: Buffer): boolean {
  const end = query.length - ednsRecord.length;
  const questionOf = (bytes: Buffer) => bytes.toString("latin1", headerBytes, end).toLowerCase();
  return (
    questionOf(message) === questionOf(query) &&
    message.readUInt16BE(0) === query.readUInt16BE(0) &&
    (message.readUInt16BE(2) & flags.response) !== 0
  );
}

export function isTruncated(response: Buffer): boolean {
  return (response.readUInt16BE(2) & flags.truncated) !== 0;
}

/** Returns the records of one kind. Throws if the response is malformed, an error, or a referral to other servers. */
export function decodeResponse<T>(response: Buffer, kind: RecordKind<T>): readonly T[] {
  const [bits, count] = [response.readUInt16BE(2), response.readUInt16BE(6)];
  const code = bits & flags.responseCode;
  if (code === noSuchName) return [];
  if (code !== noError) throw new Error(`the response has the error code ${code}`);
  if (count === 0 && (bits & (flags.authoritative | flags.recursionAvailable)) === 0)
    throw new Error("the response is a referral");
  const records: T[] = [];
  // The question ends with its type and class. A record has these, a TTL and the length of its data after its name.
  let offset = nameAt(response, headerBytes).end + 4;
  for (let i = 0; i < count; i++) {
    const { end } = nameAt(response, offset);
    const record = response.readUInt16BE(end) === kind.type ? kind.decode(response, end + 10) : undefined;
    if (record !== undefined) records.push(record);
    offset = end + 10 + response.readUInt16BE(end + 8);
  }
  return records;
}

function isLabel(text: string): boolean {
  return /^[\w-]{1,63}$/.test(text);
}

function hostNameAt(message: Buffer, offset: number): string | undefined {
  const { labels } = nameAt(message, offset);
  return labels.length > 0 && labels.every(isLabel) ? labels.join(".") : undefined;
}

/** A name ends with an empty label, or with a pointer to the rest of its labels. `end` is the offset after that. */
function nameAt(
  message: Buffer,
  start: number,
): { readonly labels: readonly string[]; readonly end: number } {
  const labels: string[] = [];
  let end: number | undefined;
  for (let offset = start, steps = 0; steps < nameStepsMax; steps++) {
    const length = message.readUInt8(offset);
    if (length === 0) return { labels, end: end ?? offset + 1 };
    if (length >= 0xc0) {
      end ??= offset + 2;
      offset = message.readUInt16BE(offset) & 0x3fff;
    } else {
      labels.push(message.toString("latin1", offset + 1, offset + 1 + length));
      offset += 1 + length;
    }
  }
  throw new Error("a name in the response does not end");
}
