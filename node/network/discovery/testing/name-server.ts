// A DNS server for tests. It serves SRV, A and AAAA queries from a table, over UDP on loopback.

import { createSocket } from "node:dgram";

export interface ServiceRecord {
  readonly priority?: number;
  readonly weight?: number;
  readonly port: number;
  readonly target: string;
}

/** Names have no trailing dot. Addresses are IPv4. */
export interface Records {
  readonly services: Readonly<Record<string, readonly ServiceRecord[]>>;
  readonly addresses?: Readonly<Record<string, string>>;
}

export interface NameServer {
  readonly port: number;
  /** The names that were queried, in order. */
  readonly queried: readonly string[];
  close(): void;
}

const types = { address: 1, service: 33 } as const;
const noSuchName = 3;
const headerBytes = 12;

export async function startNameServer({ services, addresses = {} }: Records, port = 0): Promise<NameServer> {
  const queried: string[] = [];
  const recordsFor = (name: string, type: number): readonly Buffer[] => {
    if (type === types.service) return (services[name] ?? []).map(serviceData);
    const address = type === types.address ? addresses[name] : undefined;
    return address === undefined ? [] : [Buffer.from(address.split(".").map(Number))];
  };
  const socket = createSocket("udp4");
  socket.on("message", (query, { port: from, address }) => {
    const { name, type, end } = questionOf(query);
    queried.push(name);
    const isKnown = name in services || name in addresses;
    const records = recordsFor(name, type);
    const header = Buffer.from(query.subarray(0, headerBytes));
    header.writeUInt16BE(0x8580 | (isKnown ? 0 : noSuchName), 2);
    header.writeUInt16BE(1, 4);
    header.writeUInt16BE(records.length, 6);
    header.writeUInt32BE(0, 8);
    socket.send(
      Buffer.concat([header, query.subarray(headerBytes, end), ...records.map((data) => record(type, data))]),
      from,
      address,
    );
  });
  await new Promise<void>((resolve) => socket.bind(port, "127.0.0.1", resolve));
  return { port: socket.address().port, queried, close: () => socket.close() };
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

/** The record's name is a pointer to the one in the question. */
function record(type: number, data: Buffer): Buffer {
  const head = Buffer.from([0xc0, headerBytes, 0, type, 0, 1, 0, 0, 0, 1, 0, 0]);
  head.writeUInt16BE(data.length, 10);
  return Buffer.concat([head, data]);
}

function serviceData({ priority = 0, weight = 0, port, target }: ServiceRecord): Buffer {
  const numbers = Buffer.alloc(6);
  for (const [at, value] of [priority, weight, port].entries()) numbers.writeUInt16BE(value, 2 * at);
  const labels = target
    .split(".")
    .map((label) => Buffer.from(`${String.fromCharCode(label.length)}${label}`));
  return Buffer.concat([numbers, ...labels, Buffer.alloc(1)]);
}
