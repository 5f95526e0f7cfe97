// A DNS server for tests. It serves SRV, A, AAAA and PTR queries from tables, over UDP on loopback. A test may change the
// tables, and the faults, while the server runs.

import { createSocket } from "node:dgram";
import { isIP } from "node:net";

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
  readonly pointers: Record<string, string>;
}

/** No response, an error response, or the right response after a delay. */
export type Fault = "silent" | "SERVFAIL" | "REFUSED" | { readonly delayMs: number };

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
const responseCodes = { NOERROR: 0, SERVFAIL: 2, NXDOMAIN: 3, REFUSED: 5 } as const;
const headerBytes = 12;

export async function startNameServer(
  { services = {}, addresses = {}, pointers = {} }: Partial<Records> = {},
  { host = "127.0.0.1", port = 0 } = {},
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
  const socket = createSocket({ type: "udp4", recvBufferSize: 4 << 20 });
  let isClosed = false;
  socket.on("message", (query, from) => {
    const { name, type, end } = questionOf(query);
    queried.push(name);
    const typeName = typeNames[type];
    const fault = [`${name} ${typeName}`, name, `${typeName}`, "*"]
      .map((key) => faults.get(key))
      .find(Boolean);
    if (fault === "silent") return;
    const isKnown = name in services || name in addresses || name in pointers;
    const code = typeof fault === "string" ? fault : isKnown ? "NOERROR" : "NXDOMAIN";
    const records = code === "NOERROR" ? recordsFor(name, typeName).map((data) => record(type, data)) : [];
    const header = Buffer.from(query.subarray(0, headerBytes));
    header.writeUInt16BE(0x8580 | responseCodes[code], 2);
    header.writeUInt16BE(1, 4);
    header.writeUInt16BE(records.length, 6);
    header.writeUInt32BE(0, 8);
    const response = Buffer.concat([header, query.subarray(headerBytes, end), ...records]);
    const send = () => isClosed || socket.send(response, from.port, from.address);
    if (typeof fault === "object") setTimeout(send, fault.delayMs).unref();
    else send();
  });
  await new Promise<void>((resolve, reject) => socket.once("error", reject).bind(port, host, resolve));
  const close = (): void => {
    if (!isClosed) socket.close();
    isClosed = true;
  };
  return { port: socket.address().port, services, addresses, pointers, queried, faults, close };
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
