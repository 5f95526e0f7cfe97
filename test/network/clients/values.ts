// Transfers large values as a grpc-js program does. Each key ends with the SHA-256 of its value, so every reader can
// check that a value is intact.
//
//   values.ts ENDPOINT write PREFIX COUNT BYTES
//   values.ts ENDPOINT read PREFIX COUNT
//
// It prints one JSON line per check. A grpc-js client receives only 64 KB per round trip, so the checks run
// concurrently, each with its own client.
import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { Client, connectivityState, credentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import { services } from "../../../node/wire/services.ts";

const timeoutMs = 180_000;
const { range, put } = services.kv;
const { watch } = services.watch;
const { snapshot } = services.maintenance;

const [endpoint = "", what, prefix = "", count = "", size = ""] = process.argv.slice(2);
const key = Buffer.from(prefix);
const rangeEnd = Buffer.from(`${prefix}~`);
const pass = (bytes: Buffer): Buffer => bytes;
const deadline = () => Date.now() + timeoutMs;
const digest = (bytes: Uint8Array) => createHash("sha256").update(bytes).digest("hex");

interface KeyValue {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

function checkIntact(found: KeyValue | undefined): void {
  assert.ok(found);
  assert.equal(prefix + digest(found.value), Buffer.from(found.key).toString());
}

function call(client: Client, path: string, message: Uint8Array): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const onResponse = (error: ServiceError | null, response?: Buffer) =>
      error === null ? resolve(response as Buffer) : reject(error);
    const options = { deadline: deadline() };
    client.makeUnaryRequest(path, pass, pass, Buffer.from(message), new Metadata(), options, onResponse);
  });
}

async function putAll(client: Client): Promise<void> {
  const values = Array.from({ length: Number(count) }, () => randomBytes(Number(size)));
  const requests = values.map((value) =>
    put.request.create({ key: Buffer.from(prefix + digest(value)), value }),
  );
  await Promise.all(requests.map((request) => call(client, put.path, put.request.encode(request))));
}

async function readRange(client: Client): Promise<void> {
  const request = range.request.create({ key, rangeEnd });
  const { kvs } = range.response.decode(await call(client, range.path, range.request.encode(request)));
  for (const found of kvs) checkIntact(found);
  assert.equal(kvs.length, Number(count));
}

async function readWatch(client: Client): Promise<void> {
  const stream = client.makeBidiStreamRequest(watch.path, pass, pass, { deadline: deadline() });
  const options = { progressNotify: false, filters: [], prevKv: false, watchId: 0n, fragment: false };
  const value = { key, rangeEnd, startRevision: 1, ...options };
  const request = watch.request.create({ requestUnion: { case: "createRequest", value } });
  stream.write(Buffer.from(watch.request.encode(request)));
  let seen = 0;
  for await (const message of stream) {
    const { events } = watch.response.decode(message as Buffer);
    for (const { kv } of events) checkIntact(kv);
    seen += events.length;
    if (seen >= Number(count)) break;
  }
  assert.equal(seen, Number(count));
}

async function readSnapshot(client: Client): Promise<void> {
  const request = Buffer.from(snapshot.request.encode(snapshot.request.create({})));
  const stream = client.makeServerStreamRequest(snapshot.path, pass, pass, request, { deadline: deadline() });
  const parts: Uint8Array[] = [];
  for await (const message of stream) parts.push(snapshot.response.decode(message as Buffer).blob);
  const bytes = Buffer.concat(parts);
  assert.equal(digest(bytes.subarray(0, -32)), bytes.subarray(-32).toString("hex"));
}

/** Runs a check with a new client, and fails it if that client loses its connection. */
async function report(name: string, check: (client: Client) => Promise<void>): Promise<void> {
  const client = new Client(endpoint, credentials.createInsecure(), {
    "grpc.max_receive_message_length": -1,
    "grpc.use_local_subchannel_pool": 1,
  });
  let error: string | undefined;
  try {
    const lost = new Promise<never>((_, reject) => {
      client.waitForReady(deadline(), (problem) => {
        const onChange = () => reject(new Error("the connection was lost"));
        if (problem !== undefined) reject(problem);
        else client.getChannel().watchConnectivityState(connectivityState.READY, deadline(), onChange);
      });
    });
    await Promise.race([check(client), lost]);
  } catch (problem) {
    error = String(problem);
  }
  console.log(JSON.stringify({ name, error }));
  client.close();
}

if (what === "write") await report(`${count} puts of ${size} bytes at once`, putAll);
else {
  await Promise.all([
    report("a range", readRange),
    report("a watch from the first revision", readWatch),
    report("a snapshot", readSnapshot),
  ]);
}
process.exit();
