// Large values with common clients, over fast, slow and lossy links. Every response must be intact, and no connection
// may drop.

import assert from "node:assert/strict";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { must } from "../../node/lib/assert.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import { Running } from "../e2e/support/command.ts";
import { subject } from "../e2e/support/mode.ts";
import type { Host } from "../tools/cluster.ts";
import { type Member, start } from "../tools/member.ts";
import { Network, type Wire } from "../tools/network.ts";
import { pythonWithGrpc } from "../tools/python.ts";
import { toolPath } from "../tools/toolchain.ts";

interface Line {
  readonly name: string;
  readonly error?: string | null;
  readonly ms?: number;
}

const wires: Readonly<Record<string, Wire>> = {
  ...(isFull ? { "0 ms": {}, "20 ms": { roundTripMs: 20 } } : {}),
  "100 ms": { roundTripMs: 100 },
  "1 % loss": { roundTripMs: 2, lossPercent: 1 },
};
const clientv3 = await toolPath("clientv3-values");
const clients: Readonly<Record<string, readonly string[]>> = {
  clientv3: [clientv3],
  grpcio: [await pythonWithGrpc(), join(import.meta.dirname, "clients", "values.py")],
  "grpc-js": [process.execPath, join(import.meta.dirname, "clients", "values.ts")],
};
const clientCount = Object.keys(clients).length;

/** Each client writes this many 1 MB values, 21 MB in total, and then one 20 MB value. */
const valuesEach = 7;
const valueBytes = 1_000_000;
const hugeBytes = 20_000_000;
/**
 * Twelve clients on four links leave the members little CPU on a busy machine. The long election timeout raises the
 * request timeout, which is two election timeouts plus 5 s. A single member does not wait for an election.
 */
const flags = ["--max-request-bytes", "30000000", "--election-timeout", "30000"];
const programMsMax = 200_000;
const readyTimeoutMs = 90_000;

// Every child process adds an exit listener to this process.
process.setMaxListeners(0);

test("large values arrive intact with every client on every link", { concurrency: true }, async (t) => {
  const network = new Network();
  const members: Member[] = [];
  t.after(async () => {
    await Promise.all(members.map((member) => member.stop()));
    network.stop();
  });
  // Start all members before any transfer, which would leave little CPU for a start on a busy machine.
  const rows: { readonly name: string; readonly member: Member; readonly host: Host }[] = [];
  for (const [name, wire] of Object.entries(wires)) {
    const host = await network.addLink(wire);
    const { address, prefix } = host;
    const member = await start({ kind: subject, host: address, prefix, flags, readyTimeoutMs });
    members.push(member);
    rows.push({ name, member, host });
  }
  await Promise.all(
    rows.map(({ name, member, host }) =>
      t.test(name, { concurrency: true }, (row) => moveValues(row, member, host)),
    ),
  );
});

for (const [name, wire] of Object.entries<Wire>({
  "100 ms": { roundTripMs: 100 },
  "200 ms and 2 MB/s": { roundTripMs: 200, bytesPerSecond: 2_000_000 },
})) {
  test(`clientv3 reads a large range and a long watch after a quiet period, over a link of ${name}`, async (t) => {
    const network = new Network();
    const { address, prefix } = await network.addLink(wire);
    const member = await start({ kind: subject, host: address, prefix, readyTimeoutMs });
    t.after(() => member.stop().finally(() => network.stop()));
    await runClient([...prefix, clientv3, member.endpoint, "write", "large/", "40", "100000"]);
    for (const check of ["0", "1"]) {
      const lines = await runClient([clientv3, member.endpoint, "quiet", "large/", "40", check]);
      t.diagnostic(`${lines[1]?.name}: ${lines[1]?.ms} ms on a new connection, then ${lines[3]?.ms} ms`);
    }
  });
}

async function moveValues(t: TestContext, { endpoint }: Member, { prefix }: Host): Promise<void> {
  const all = (...args: readonly (string | number)[]) =>
    Promise.all(
      Object.entries(clients).map(([client, command]) =>
        t.test(`${t.name}, ${client}: ${args.join(" ")}`, async () => {
          await runClient([...command, endpoint, ...args.map(String)]);
        }),
      ),
    );
  await all("write", "large/", valuesEach, valueBytes);
  await all("read", "large/", valuesEach * clientCount);
  await all("write", "huge/", 1, hugeBytes);
  await t.test(`${t.name}: every 20 MB value is stored intact`, async () => {
    await runClient([...prefix, clientv3, endpoint, "read", "huge/", String(clientCount)]);
  });
}

async function runClient([program, ...args]: readonly string[]): Promise<readonly Line[]> {
  const command = [must(program, "a command has a program"), ...args] as const;
  const { code, stdout, stderr } = await new Running(command, { timeoutMs: programMsMax }).finished;
  const lines = stdout
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line) as Line);
  const problems = lines
    .filter(({ error }) => typeof error === "string")
    .map(({ name, error }) => `${name}: ${error}`);
  assert.deepEqual(problems, []);
  assert.equal(code, 0, stderr);
  assert.notEqual(lines.length, 0, stderr);
  return lines;
}
