// The program that runs in the VM. It takes one member with 128 MiB of memory through the steps below.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { TestClient } from "../conformance/client.ts";
import type { Message } from "../conformance/messages.ts";
import { succeed } from "../e2e/support/kv.ts";
import { checkCgroupHelpers } from "./cgroup-helpers.ts";
import { type Input, paths } from "./layout.ts";
import { LimitedMember } from "./limited-member.ts";
import { stateOf } from "./store-state.ts";

const writerCount = 8;
const putCount = 500;
/** Long enough for the native CRC package, whose allocator asks for huge pages. */
const valueBytes = 3_000;
/** Under emulation, a defragmentation takes half a minute on an idle machine. */
const timeoutMs = 600_000;

const input = JSON.parse(readFileSync(paths.input, "utf8")) as Input;
assert.equal(process.arch, "arm64");
assert.equal(
  Number(/^KernelPageSize: +(\d+) kB/m.exec(readFileSync("/proc/self/smaps", "utf8"))?.[1]),
  input.pageKib,
);
assert.match(readFileSync("/sys/kernel/mm/transparent_hugepage/enabled", "utf8"), /\[always\]/);
await checkCgroupHelpers();

const member = new LimitedMember();
const acknowledged: string[] = [];
let client = new TestClient(member.endpoint, timeoutMs);

await step("opens the host's data directory", async () => {
  await member.start();
  assert.deepEqual(await stateOf(client), input.state);
});

await step(`acknowledges ${putCount} puts, and is killed during further ones`, async () => {
  let sentCount = 0;
  let killed: Promise<void> | undefined;
  const write = async (): Promise<void> => {
    while (killed === undefined) {
      const key = `guest/${sentCount++}`;
      const outcome = await client.call("Put", { key, value: valueFor(key) });
      if (outcome.ok) acknowledged.push(key);
      else assert.ok(killed, `a put failed before the kill: ${outcome.text}`);
      if (acknowledged.length >= putCount) killed ??= member.kill();
    }
  };
  await Promise.all(Array.from({ length: writerCount }, write));
  await killed;
  client.close();
});

await step("has every acknowledged put after a restart", async () => {
  await member.start();
  client = new TestClient(member.endpoint, timeoutMs);
  await assertHasAcknowledged();
});

await step("compacts and defragments", async () => {
  const { revision } = await stateOf(client);
  await succeed(client, "Compact", { revision, physical: true });
  const compacted = await stateOf(client);
  await succeed(client, "Defragment", {});
  assert.deepEqual(await stateOf(client), compacted);
  await assertHasAcknowledged();
});

await step("sends a snapshot", async () => {
  await succeed(client, "Put", { key: "last", value: valueFor("last") });
  const stream = client.stream("/etcdserverpb.Maintenance/Snapshot", "SnapshotRequest", "SnapshotResponse");
  stream.send({});
  stream.end();
  await stream.until(() => false, timeoutMs);
  assert.deepEqual(stream.ended, { code: 0, text: "" });
  writeFileSync(paths.snapshot, Buffer.concat(stream.received.map(({ blob }) => blob as Uint8Array)));
  writeFileSync(paths.output, JSON.stringify(await stateOf(client)));
});

client.close();
await step("exits with 0 on SIGTERM", () => member.stop());
member.remove();

/** Prints the outcome, and exits after a failure. A step also fails as soon as the member runs out of memory. */
async function step(name: string, work: () => Promise<void>): Promise<void> {
  const fail = (error: unknown): never => {
    console.log(`${member.logTail()}\nFAIL ${name} (${member.describeMemory()}):`, error);
    process.exit(1);
  };
  const checkMemory = (): void => {
    const problem = member.memoryProblem();
    if (problem !== undefined) fail(problem);
  };
  const watchdog = setInterval(checkMemory, 2_000);
  await work().finally(checkMemory).catch(fail);
  clearInterval(watchdog);
  console.log(`ok   ${name} (${member.describeMemory()})`);
}

async function assertHasAcknowledged(): Promise<void> {
  const { kvs } = await succeed(client, "Range", { key: "guest/", range_end: "guest0" });
  const stored = new Map(
    (kvs as readonly Message[]).map(({ key, value }) => [
      Buffer.from(key as Uint8Array).toString(),
      value as Uint8Array,
    ]),
  );
  assert.deepEqual(
    acknowledged.filter((key) => !valueFor(key).equals(stored.get(key) ?? Buffer.alloc(0))),
    [],
  );
}

function valueFor(key: string): Buffer {
  return createHash("shake128", { outputLength: valueBytes }).update(key).digest();
}
