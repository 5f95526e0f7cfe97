// A member keeps serving, and stops cleanly, whatever happens to the destination of its audit log.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, constants, existsSync, openSync, readFileSync, readSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { CallClient } from "../../bench/calls.ts";
import { metricOf } from "../../bench/process.ts";
import { encode } from "../../conformance/messages.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { type Member, type MemberOptions, startMember } from "../../tools/member.ts";
import { MemoryGroup } from "../../tools/memory-group.ts";
import { preloadLibrary } from "../../tools/preload.ts";
import { freeListenFlags, logLines, runCommand } from "../support/command.ts";

const droppedMetric = "etcdlike_audit_log_dropped_lines_total";
/** With keys of 1 kB, the lines of this many puts exceed the queue. */
const floodCount = 10_000;

function start(t: TestContext, output: string, options: Partial<MemberOptions> = {}): Promise<Member> {
  return startMember(t, {
    kind: "etcdlike",
    ...options,
    flags: [`--audit-log-output=${output}`, ...(options.flags ?? [])],
  });
}

/** Rejects if any put fails. */
async function put({ endpoint }: Member, count: number): Promise<void> {
  const client = await CallClient.open(endpoint, "/etcdserverpb.KV/Put");
  const request = encode("PutRequest", { key: "k".repeat(1000) });
  await client.run(count, 64, () => request).finally(() => client.close());
}

/** Stops the member, requires a clean exit, and returns the sum of the lines that its log reports as dropped. */
async function stopAndCountDrops(member: Member): Promise<number> {
  process.kill(member.pid, "SIGTERM");
  assert.equal(await member.exited, 0);
  const log = () => readFileSync(member.logFile, "utf8");
  await eventually("the last warning", () => /closed etcd server.*before the member stopped/s.test(log()));
  const warnings = logLines(log()).filter(({ msg }) => msg === "dropped audit log lines");
  return warnings.reduce((sum, { lines }) => sum + Number(lines), 0);
}

/** A named pipe that is read only when the test says so. */
function pipeOf(t: TestContext) {
  const path = join(scratchDir(t), "pipe");
  execFileSync("mkfifo", [path]);
  const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  t.after(() => closeSync(reader));
  let text = "";
  /** Reads up to `byteCount` more bytes, and returns all text so far. */
  const read = (byteCount = 1 << 20): string => {
    const buffer = Buffer.alloc(byteCount);
    try {
      text += buffer.toString("latin1", 0, readSync(reader, buffer));
    } catch (error) {
      assert.equal((error as NodeJS.ErrnoException).code, "EAGAIN");
    }
    return text;
  };
  return { path, read };
}

/** Returns a wrapper command that redirects the member's output. */
function redirected(redirection: string): readonly string[] {
  return ["sh", "-c", `exec "$@" ${redirection}`, "sh"];
}

for (const way of ["standard output", "its path"] as const) {
  test(`a pipe that nobody reads, named by ${way}, blocks nothing, and every lost line is counted`, async (t) => {
    const pipe = pipeOf(t);
    const member = await (way === "its path"
      ? start(t, pipe.path)
      : start(t, "stdout", { prefix: redirected(`>${pipe.path}`) }));
    await put(member, floodCount);
    await eventually("dropped lines", async () => (await metricOf(member, droppedMetric)) > 0);
    assert.match(await etcdctl(member, "put", "a", "b"), /OK/);
    const droppedCount = await stopAndCountDrops(member);
    const writtenCount = pipe.read().split("\n").length - 1;
    // A batch that was partly written counts as lost.
    assert.ok(
      droppedCount >= floodCount + 1 - writtenCount && droppedCount <= floodCount + 1,
      `${droppedCount} dropped`,
    );
  });
}

test("the queue of a member with 128 MiB of memory holds 2 MiB", async (t) => {
  const mebibyte = 1024 * 1024;
  const group = new MemoryGroup(128 * mebibyte);
  const member = await start(t, pipeOf(t).path, { prefix: group.prefix });
  t.after(() => group.remove());
  await put(member, 3000);
  await eventually("dropped lines", async () => (await metricOf(member, droppedMetric)) > 0);
  const queuedBytes = await metricOf(member, "etcdlike_audit_log_queued_bytes");
  assert.ok(queuedBytes > mebibyte && queuedBytes <= 2 * mebibyte, `${queuedBytes} bytes`);
});

test("a hung disk under the audit log blocks neither requests nor the stop", async (t) => {
  const dir = scratchDir(t);
  const trigger = join(dir, "trigger");
  const env = {
    LD_PRELOAD: preloadLibrary(join(import.meta.dirname, "..", "support", "disk-fault.c")),
    FAULT_PATH: "audit.log",
    FAULT_CALL: "write",
    FAULT_ERRNO: "5",
    FAULT_DELAY_MS: "600000",
    FAULT_TRIGGER: trigger,
  };
  const member = await start(t, join(dir, "audit.log"), { env });
  writeFileSync(trigger, "");
  await put(member, 1);
  await eventually("the write to hang", () => !existsSync(trigger));
  await put(member, floodCount);
  assert.ok((await metricOf(member, "etcdlike_audit_log_queued_bytes")) > 0);
  assert.equal(await stopAndCountDrops(member), floodCount + 1);
});

test("a file that cannot grow keeps only whole lines, and the others are counted", async (t) => {
  const path = join(scratchDir(t), "audit.log");
  // The size limit applies to all files of the member, so the audit log is made the largest of them.
  const limitBytes = 96 * 1024 * 1024;
  const filler = Buffer.alloc(limitBytes - 5000, "\n");
  writeFileSync(path, filler);
  const member = await start(t, path, {
    prefix: ["prlimit", `--fsize=${limitBytes}`],
    flags: ["--audit-log-max-size=1000"],
  });
  await put(member, 20);
  await eventually("dropped lines", async () => (await metricOf(member, droppedMetric)) === 16);
  const added = readFileSync(path).toString("utf8", filler.length);
  const requests = logLines(added).filter(({ audit }) => audit !== "gap");
  assert.deepEqual([requests.length, added.at(-1)], [4, "\n"]);
});

test("audit lines and log lines stay whole on one pipe with a slow reader", async (t) => {
  const pipe = pipeOf(t);
  // The member logs a line for each request at the debug level. Its copy in a file tells the test when it is ready.
  const member = await start(t, "stdout", {
    prefix: redirected(`>${pipe.path}`),
    flags: ["--log-level=debug", "--log-outputs=stderr,stdout"],
  });
  const count = 300;
  await put(member, count);
  const counted = (text: string, part: string) => text.split(part).length - 1;
  const text = await eventually("all lines", () => {
    const read = Array.from({ length: 5 }, () => pipe.read(3000)).at(-1) as string;
    return (
      counted(read, '"audit":') === count &&
      counted(read, "request stats") >= count &&
      read.endsWith("\n") &&
      read
    );
  });
  const lines = text
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));
  assert.equal(lines.filter(({ audit }) => audit === "write").length, count);
});

test("a member does not start with a path that cannot be opened", async (t) => {
  const dir = scratchDir(t);
  const { code, stderr } = await runCommand([
    ...(await freeListenFlags()),
    `--data-dir=${dir}/data`,
    `--audit-log-output=${dir}`,
  ]);
  assert.equal(code, 1);
  assert.match(stderr, /--audit-log-output: open .*: illegal operation on a directory/);
});
