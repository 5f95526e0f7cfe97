// A fake OTLP collector for tests, which records the gRPC requests of an exporter on a loopback port.

import assert from "node:assert/strict";
import { type handleUnaryCall, Server, ServerCredentials } from "@grpc/grpc-js";

/** The fields of a protobuf message by field number. Nested messages are parsed with `fieldsOf` again. */
export type Fields = ReadonlyMap<number, readonly (bigint | Buffer)[]>;

export interface Collector {
  /** HOST:PORT. */
  readonly address: string;
  /** The raw bytes of each request. */
  readonly requests: readonly Buffer[];
  stop(): void;
}

export async function startCollector(port = 0): Promise<Collector> {
  const requests: Buffer[] = [];
  const server = new Server();
  const take: handleUnaryCall<Buffer, Buffer> = ({ request }, done) => {
    requests.push(request);
    done(null, Buffer.alloc(0));
  };
  const same = (bytes: Buffer): Buffer => bytes;
  server.addService(
    {
      export: {
        path: "/opentelemetry.proto.collector.trace.v1.TraceService/Export",
        requestStream: false,
        responseStream: false,
        requestSerialize: same,
        requestDeserialize: same,
        responseSerialize: same,
        responseDeserialize: same,
      },
    },
    { export: take },
  );
  const bound = await new Promise<number>((resolve, reject) => {
    server.bindAsync(`127.0.0.1:${port}`, ServerCredentials.createInsecure(), (error, found) =>
      error === null ? resolve(found) : reject(error),
    );
  });
  return { address: `127.0.0.1:${bound}`, requests, stop: () => server.forceShutdown() };
}

export function fieldsOf(bytes: Buffer): Fields {
  const fields = new Map<number, (bigint | Buffer)[]>();
  let at = 0;
  const varint = (): bigint => {
    let value = 0n;
    for (let shift = 0n; ; shift += 7n) {
      const digit = bytes.readUInt8(at++);
      value |= BigInt(digit & 127) << shift;
      if (digit < 128) return value;
    }
  };
  while (at < bytes.length) {
    const tag = Number(varint());
    const read = (length: number): Buffer => {
      at += length;
      return bytes.subarray(at - length, at);
    };
    const values: Readonly<Record<number, () => bigint | Buffer>> = {
      0: varint,
      1: () => read(8).readBigUInt64LE(),
      2: () => read(Number(varint())),
      5: () => BigInt(read(4).readUInt32LE()),
    };
    const value = values[tag & 7] ?? assert.fail(`wire type ${tag & 7}`);
    const number = tag >> 3;
    fields.getOrInsert(number, []).push(value());
  }
  return fields;
}
