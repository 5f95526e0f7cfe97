// A DNS server for tests. It serves SRV, A, AAAA and PTR queries from tables, on loopback. A test may change the
// tables, and the faults, while the server runs.

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer, isIP } from "node:net";

export interface ServiceRecord {
  readonly priority?: number;
  readonly weight?: number;
  readonly port: number;
  readonly target: string;
}

/** Names are in lower case and have no trailing dot. A name that is in no table gets NXDOMAIN. */
export interface Records {
  readonly services: Record<string, readonly ServiceRecord[]>;
  /** IPv4 and IPv6 addresses. */
  readonly addresses: Record<string, string | readonly string[]>;
  /** PTR records, by names such as "1.0.0.127.in-addr.arpa". */
  readonly pointers: Record<string, string | readonly string[]>;
}

/**
 * No response, a referral to other servers, an error response, SERVFAIL for every other query with the same question,
 * or the right response after a delay.
 */
export type Fault = "silent" | "referral" | keyof typeof errorCodes | "flaky" | { readonly delayMs: number };

export interface NameServer extends Records {
  readonly port: number;
  /** The names that were queried, in order. */
  readonly queried: readonly string[];
  /** A key selects queries by name ("a.test"), by type ("AAAA") or by both ("a.test AAAA"). "*" selects all. */
  readonly faults: Map<string, Fault>;
  /** After this, queries are rejected with an ICMP error. */
  close(): void;
}

const typeNames: Readonly<Record<number, string>> = { 1: "A", 12: "PTR", 28: "AAAA", 33: "SRV" };
const errorCodes = { FORMERR: 1, SERVFAIL: 2, NXDOMAIN: 3, REFUSED: 5, NOTAUTH: 9 } as const;
/** The flags of a response. A referral is not authoritative, and its server does not offer recursion. */
const flags = { answer: 0x8580, referral: 0x8100, truncated: 0x200 } as const;
const headerBytes = 12;

export async function startNameServer(
  { services = {}, addresses = {}, pointers = {} }: Partial<Records> = {},
  { host = "127.0.0.1", port = 0, servesTcp = false } = {},
): Promise<NameServer> {
  const queried: string[] = [];
  const faults = new Map<string, Fault>();
  const recordsFor = (name: string, type: string | undefined): readonly Buffer[] => {
    if (type === "SRV") return (services[name] ?? []).map(serviceData);
    if (type === "PTR") return [pointers[name] ?? []].flat().map(nameData);
    const family = type === "A" ? 4 : type === "AAAA" ? 6 : undefined;
    const all = [addresses[name] ?? []].flat();
    return all.filter((address) => isIP(address) === family).map(addressData);
  };
  const failedQuestions = new Set<string>();
  const faultFor = (name: string, type: string | undefined): Exclude<Fault, "flaky"> | undefined => {
    const question = `${name} ${type}`;
    const fault = [question, name, `${type}`, "*"].map((key) => faults.get(key)).find(Boolean);
    if (fault !== "flaky") return fault;
    if (failedQuestions.delete(question)) return undefined;
    failedQuestions.add(question);
    return "SERVFAIL";
  };
  let isClosed = false;
  const serve = (query: Buffer, bytesMax: number, send: (response: Buffer) => void): void => {
    const { name, type, end } = questionOf(query);
    queried.push(name);
    const fault = faultFor(name, typeNames[type]);
    if (fault === "silent") return;
    const isKnown = name in services || name in addresses || name in pointers;
    const failure = typeof fault === "string" ? fault : isKnown ? undefined : "NXDOMAIN";
    const records = failure ? [] : recordsFor(name, typeNames[type]).map((data) => record(type, data));
    const bits = failure === "referral" ? flags.referral : flags.answer | (failure ? errorCodes[failure] : 0);
    let response = responseOf(query.subarray(0, end), bits, records);
    if (response.length > bytesMax) response = responseOf(query.subarray(0, end), bits | flags.truncated, []);
    if (typeof fault === "object") setTimeout(() => isClosed || send(response), fault.delayMs).unref();
    else send(response);
  };
  const socket = createSocket({ type: isIP(host) === 4 ? "udp4" : "udp6", recvBufferSize: 4 << 20 });
  socket.on("message", (query, from) =>
    serve(query, udpBytesMaxOf(query), (response) => socket.send(response, from.port, from.address)),
  );
  await once(socket.bind(port, host), "listening");
  // A chunk is expected to hold whole queries, each after its length.
  const tcp = createServer((connection) => {
    const send = (response: Buffer) =>
      connection.write(Buffer.concat([Buffer.of(response.length >> 8, response.length), response]));
    connection.on("error", () => {});
    connection.on("data", (chunk: Buffer) => {
      for (let at = 0; at < chunk.length; at += 2 + chunk.readUInt16BE(at))
        serve(chunk.subarray(at + 2), 0xffff, send);
    });
  });
  if (servesTcp) await once(tcp.listen(socket.address().port, host), "listening");
  const close = (): void => {
    if (!isClosed) socket.close();
    tcp.close();
    isClosed = true;
  };
  return { port: socket.address().port, services, addresses, pointers, queried, faults, close };
}

/** A query's only additional record is for EDNS, and has the size limit in place of a class. */
function udpBytesMaxOf(query: Buffer): number {
  return query.readUInt16BE(10) === 0 ? 512 : query.readUInt16BE(questionOf(query).end + 3);
}

/** `query` ends with its question. */
function responseOf(query: Buffer, bits: number, records: readonly Buffer[]): Buffer {
  const response = Buffer.concat([query, ...records]);
  response.writeUInt16BE(bits, 2);
  response.writeUInt16BE(records.length, 6);
  response.writeUInt32BE(0, 8);
  return response;
}

function questionOf(query: Buffer): { readonly name: string; readonly type: number; readonly end: number } {
  const labels: string[] = [];
  let at = headerBytes;
  for (let length = query[at] ?? 0; length > 0; length = query[at] ?? 0) {
    labels.push(query.toString("latin1", at + 1, at + 1 + length));
    at += 1 + length;
  }
  return { name: labels.join(".").toLowerCase(), type: query.readUInt16BE(at + 1), end: at + 5 };
}

/** The record's name is a pointer to the one in the question. Its TTL is 60 s, so a test notices a cache. */
function record(type: number, data: Buffer): Buffer {
  const head = Buffer.from([0xc0, headerBytes, 0, type, 0, 1, 0, 0, 0, 60, 0, 0]);
  head.writeUInt16BE(data.length, 10);
  return Buffer.concat([head, data]);
}

function addressData(address: string): Buffer {
  if (isIP(address) === 4) return Buffer.from(address.split(".").map(Number));
  const [head = "", tail = ""] = address
    .split("::")
    .map((part) => part.replace(/([^:]+):?/g, (_, group: string) => group.padStart(4, "0")));
  return Buffer.from(head + tail.padStart(32 - head.length, "0"), "hex");
}

function serviceData({ priority = 0, weight = 0, port, target }: ServiceRecord): Buffer {
  const numbers = Buffer.alloc(6);
  for (const [at, value] of [priority, weight, port].entries()) numbers.writeUInt16BE(value, 2 * at);
  return Buffer.concat([numbers, nameData(target)]);
}

function nameData(name: string): Buffer {
  const labels = name.split(".").map((label) => Buffer.from(`${String.fromCharCode(label.length)}${label}`));
  return Buffer.concat([...labels, Buffer.alloc(1)]);
}
