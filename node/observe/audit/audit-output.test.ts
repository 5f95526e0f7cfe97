// Tests the output with both kinds of destination, on real files and named pipes.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs, { constants } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { ManualClock } from "../../api/testing/member.ts";
import { type LogFields, silentLogger } from "../../lib/log.ts";
import { eventually } from "../../lib/testing/eventually.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { AuditOutput } from "./audit-output.ts";
import type { Destination, DestinationOptions } from "./destination.ts";
import { FileDestination } from "./file-destination.ts";
import { streamDestination } from "./stream-destination.ts";
import { entryOf } from "./testing/entries.ts";

type Open = (options: DestinationOptions) => Destination;

const rotation = {
  fileBytesMax: 1 << 30,
  keepFiles: 0,
  keepDays: 0,
  usesLocalTime: false,
  compresses: false,
};

function fileAt(path: string, limits = {}): Open {
  return (options) => new FileDestination({ path, rotation: { ...rotation, ...limits } }, options);
}

function outputOf(t: TestContext, open: Open, closeTimeoutMs = 60_000) {
  const clock = new ManualClock();
  const warnings: (LogFields | undefined)[] = [];
  const log = { ...silentLogger, warn: (_: string, fields?: LogFields) => void warnings.push(fields) };
  const queueBytesMax = 1024 * 1024;
  const output = new AuditOutput({
    memberName: "m1",
    open,
    log,
    clock,
    wallMs: Date.now,
    queueBytesMax,
    closeTimeoutMs,
  });
  t.after(() => output.close());
  let writtenCount = 0;
  const fire = (delayMs: number): void => {
    for (const timer of [...clock.timers].filter((one) => one.delayMs === delayMs)) {
      clock.timers.delete(timer);
      timer.fn();
    }
  };
  return {
    output,
    clock,
    warnings,
    fire,
    /** Writes lines whose revisions count from 1, and hands them to the destination. */
    write(count: number): void {
      for (let i = 0; i < count; i++) output.write(entryOf({ revision: ++writtenCount }));
      fire(100);
    },
    drained: () => eventually("an empty queue", () => output.destination.queuedBytes === 0),
    dropped: () => [...(output.families[0]?.samples() ?? [])][0]?.value,
  };
}

function linesIn(text: string): Record<string, unknown>[] {
  assert.ok(text === "" || text.endsWith("\n"));
  return text
    .split("\n")
    .slice(0, -1)
    .map((line) => JSON.parse(line));
}

/** Returns the revisions of the requests' lines. */
function revisionsIn(text: string): number[] {
  return linesIn(text).flatMap(({ audit, revision }) => (audit === "gap" ? [] : [Number(revision)]));
}

/** Returns the revision of each request's line, and the counts of each gap line. */
function outlineOf(text: string): unknown[] {
  return linesIn(text).map(({ audit, revision, droppedLines, rateLimitedLines }) =>
    audit === "gap" ? { droppedLines, rateLimitedLines } : revision,
  );
}

const upTo = (count: number) => Array.from({ length: count }, (_, i) => i + 1);

/** A named pipe that is read only when the test says so. */
function pipeOf(t: TestContext, path = join(scratchDir(t), "pipe")) {
  execFileSync("mkfifo", [path]);
  const reader = fs.openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const writer = fs.openSync(path, constants.O_WRONLY | constants.O_NONBLOCK);
  const buffer = Buffer.alloc(1 << 16);
  let text = "";
  return {
    path,
    opens: {
      thread: fileAt(path),
      "main thread": (options) => streamDestination(writer, options),
    } satisfies Record<string, Open>,
    closeReader: () => fs.closeSync(reader),
    /** Reads what is there, and returns all text so far. */
    read(): string {
      try {
        text += buffer.toString("utf8", 0, fs.readSync(reader, buffer));
      } catch (error) {
        assert.equal((error as NodeJS.ErrnoException).code, "EAGAIN");
      }
      return text;
    },
  };
}

/** A destination in memory, which takes every batch unless its queue is said to be full. */
function memoryDestination() {
  const state = { text: "", isFull: false };
  const write = (lines: Uint8Array): boolean => {
    if (!state.isFull) state.text += Buffer.from(lines).toString();
    return !state.isFull;
  };
  const open: Open = () => ({ batchBytes: 4096, queuedBytes: 0, write, poll() {}, close() {} });
  return { state, open };
}

test("a file gets every line by the time that the output is closed, and only its owner may read it", (t) => {
  const path = join(scratchDir(t), "new", "audit.log");
  const { output, dropped } = outputOf(t, fileAt(path));
  for (const revision of upTo(3000)) output.write(entryOf({ revision }));
  output.close();
  assert.deepEqual(revisionsIn(fs.readFileSync(path, "utf8")), upTo(3000));
  assert.deepEqual([fs.statSync(path).mode & 0o777, dropped()], [0o600, 0]);
  assert.equal(fs.statSync(join(path, "..")).mode & 0o777, 0o700);
});

test("the first line after a pause is written at once, and the following ones wait for the interval", (t) => {
  const batches: number[][] = [];
  const write = (lines: Uint8Array) => batches.push(revisionsIn(Buffer.from(lines).toString())) > 0;
  const { output, fire } = outputOf(t, () => ({
    batchBytes: 4096,
    queuedBytes: 0,
    write,
    poll() {},
    close() {},
  }));
  for (const revision of [1, 2, 3]) output.write(entryOf({ revision }));
  assert.deepEqual(batches, [[1]]);
  fire(100);
  fire(100);
  output.write(entryOf({ revision: 4 }));
  assert.deepEqual(batches, [[1], [2, 3], [4]]);
});

test("a file is rotated between lines, and the oldest rotated files are removed", async (t) => {
  const dir = scratchDir(t);
  const { write, drained } = outputOf(
    t,
    fileAt(join(dir, "audit.log"), { fileBytesMax: 30_000, keepFiles: 2 }),
  );
  for (let i = 0; i < 6; i++) {
    write(100);
    await drained();
  }
  const paths = fs
    .readdirSync(dir)
    .sort()
    .map((name) => join(dir, name));
  assert.deepEqual(
    paths.map((path) => fs.statSync(path).mode & 0o777),
    [0o600, 0o600, 0o600],
  );
  assert.deepEqual(
    paths.flatMap((path) => revisionsIn(fs.readFileSync(path, "utf8"))),
    upTo(600).slice(300),
  );
});

test("a file that is deleted is created again", async (t) => {
  const path = join(scratchDir(t), "logs", "audit.log");
  const { write, drained } = outputOf(t, fileAt(path));
  write(1);
  await drained();
  fs.rmSync(join(path, ".."), { recursive: true });
  write(1);
  await drained();
  assert.deepEqual(revisionsIn(fs.readFileSync(path, "utf8")), [2]);
  assert.equal(fs.statSync(join(path, "..")).mode & 0o777, 0o700);
});

test("an incomplete line from before a crash does not damage the next line", async (t) => {
  const path = join(scratchDir(t), "audit.log");
  fs.writeFileSync(path, '{"ts":"20');
  const { write, drained } = outputOf(t, fileAt(path));
  write(1);
  await drained();
  assert.deepEqual(revisionsIn(fs.readFileSync(path, "utf8").replace('{"ts":"20\n', "")), [1]);
});

test("a file that cannot be renamed stops at its size limit, and takes lines again once it is truncated", async (t) => {
  // The name of a rotated file would exceed the limit of 255 bytes.
  const path = join(scratchDir(t), "a".repeat(250));
  const { write, drained, dropped, warnings } = outputOf(t, fileAt(path, { fileBytesMax: 30_000 }));
  for (let i = 0; i < 3; i++) {
    write(100);
    await drained();
  }
  assert.deepEqual(revisionsIn(fs.readFileSync(path, "utf8")), upTo(100));
  assert.deepEqual([dropped(), warnings[0]?.["reason"]], [200, "cannot rotate the full file: name too long"]);
  fs.truncateSync(path);
  write(1);
  await drained();
  assert.deepEqual(outlineOf(fs.readFileSync(path, "utf8")), [
    { droppedLines: 200, rateLimitedLines: 0 },
    301,
  ]);
});

test("a file that is too large and cannot be renamed can still be opened", async (t) => {
  const path = join(scratchDir(t), "a".repeat(250));
  fs.writeFileSync(path, "\n".repeat(200));
  const { destination } = outputOf(t, fileAt(path, { fileBytesMax: 100 })).output;
  assert.ok(destination instanceof FileDestination);
  assert.equal(await destination.opened(60_000), undefined);
});

test("a rotation renames the target of a symbolic link, even if the target did not exist at first", async (t) => {
  const [dir, targetDir] = [scratchDir(t), scratchDir(t)];
  const link = join(dir, "audit.log");
  fs.symlinkSync(join(targetDir, "audit.log"), link);
  const { write, drained } = outputOf(t, fileAt(link, { fileBytesMax: 30_000 }));
  for (let i = 0; i < 2; i++) {
    write(100);
    await drained();
  }
  assert.ok(fs.lstatSync(link).isSymbolicLink());
  assert.deepEqual([fs.readdirSync(dir).length, fs.readdirSync(targetDir).length], [1, 2]);
});

test("a named pipe is opened again after its reader has recreated it, and no file takes its place", async (t) => {
  const first = pipeOf(t);
  const { write, drained, dropped } = outputOf(t, first.opens.thread);
  write(1);
  await drained();
  first.closeReader();
  fs.rmSync(first.path);
  write(1);
  await drained();
  const second = pipeOf(t, first.path);
  write(1);
  await drained();
  assert.deepEqual([revisionsIn(second.read()), dropped()], [[3], 1]);
});

test("lines that a full disk rejects are counted, and reported once per interval", async (t) => {
  const { write, drained, dropped, warnings, fire } = outputOf(t, fileAt("/dev/full"));
  for (const count of [3, 4, 5]) {
    write(count);
    await drained();
  }
  assert.equal(dropped(), 12);
  fire(10_000);
  fire(10_000);
  const reason = "no space left on device";
  assert.deepEqual(warnings, [
    { lines: 1, "total-lines": 1, reason },
    { lines: 11, "total-lines": 12, reason },
  ]);
});

for (const writer of ["thread", "main thread"] as const) {
  test(`a slow reader gets whole lines in order, and all others are counted (${writer}) [long]`, async (t) => {
    const pipe = pipeOf(t);
    const { output, write, dropped } = outputOf(t, pipe.opens[writer]);
    write(20_000);
    assert.ok(output.destination.queuedBytes <= 1024 * 1024);
    const droppedAtOnce = dropped() ?? 0;
    assert.ok(droppedAtOnce > 0);
    // The queue stays nearly full while it moves, so the ring wraps around several times.
    for (let i = 0; i < 100; i++) {
      const before = pipe.read().length;
      write(400);
      // The thread's results arrive through the event loop. Until then the queue counts as full, even if the pipe is empty.
      await nextTurn();
      await eventually(
        "more lines",
        () => pipe.read().length > before || output.destination.queuedBytes === 0,
      );
    }
    await eventually("an empty queue", () => pipe.read() !== "" && output.destination.queuedBytes === 0);
    const revisions = revisionsIn(pipe.read());
    assert.equal(revisions.length + (dropped() ?? 0), 60_000);
    assert.ok(revisions.length > 20_000);
    output.close();
    const gapCounts = linesIn(pipe.read()).map(({ droppedLines = 0 }) => Number(droppedLines));
    assert.equal(
      gapCounts.reduce((sum, count) => sum + count),
      dropped(),
    );
    assert.ok(revisions.every((revision, i) => revision > (revisions[i - 1] ?? 0)));
  });

  test(`lines for a closed pipe are counted (${writer})`, async (t) => {
    const pipe = pipeOf(t);
    const { write, drained, dropped, warnings } = outputOf(t, pipe.opens[writer]);
    write(1);
    await drained();
    pipe.closeReader();
    write(7);
    await drained();
    assert.deepEqual([dropped(), warnings[0]?.["reason"]], [7, "broken pipe"]);
  });

  test(`closing gives up on a reader that takes nothing, and reports the lost lines (${writer})`, (t) => {
    const { output, write, dropped, warnings } = outputOf(t, pipeOf(t).opens[writer], 50);
    write(2000);
    output.close();
    assert.ok((dropped() ?? 0) > 1500);
    assert.deepEqual(
      warnings.map((fields) => fields?.["lines"]),
      [dropped()],
    );
  });
}

for (const outcome of ["rejected", "failed"] as const) {
  test(`lines with the outcome ${outcome} are limited to a burst and a rate, and the rest is counted`, (t) => {
    const { state, open } = memoryDestination();
    const { output, clock, fire, dropped, warnings } = outputOf(t, open);
    /** Returns the size of the written lines. */
    const flood = (): number => {
      const [droppedBefore = 0, count] = [dropped(), 30_000];
      state.text = "";
      for (let i = 0; i < count; i++) output.write(entryOf({ outcome }));
      fire(100);
      assert.equal(revisionsIn(state.text).length + (dropped() ?? 0) - droppedBefore, count);
      return state.text.length;
    };
    assert.equal(Math.round(flood() / 1024), 4096);
    assert.equal(warnings[0]?.["reason"], "rejected and failed requests have exceeded their rate limit");
    assert.equal(flood(), 0);
    clock.nowMs = () => 10_000;
    assert.equal(Math.round(flood() / 1024), 80);
  });
}

test("lines with the outcome ok or unknown are written during a flood of rejections", (t) => {
  const { state, open } = memoryDestination();
  const { output, fire } = outputOf(t, open);
  for (const revision of upTo(30_000)) {
    output.write(entryOf({ outcome: "rejected", revision: 0 }));
    output.write(entryOf({ outcome: revision % 2 === 0 ? "ok" : "unknown", revision }));
  }
  fire(100);
  assert.deepEqual(
    revisionsIn(state.text).filter((revision) => revision > 0),
    upTo(30_000),
  );
});

test("one gap line precedes the first lines that a destination takes again", (t) => {
  const { state, open } = memoryDestination();
  const { write, fire, dropped } = outputOf(t, open);
  write(1);
  state.isFull = true;
  write(2);
  fire(10_000);
  write(3);
  state.isFull = false;
  write(1);
  fire(10_000);
  write(1);
  assert.deepEqual(
    [outlineOf(state.text), dropped()],
    [[1, { droppedLines: 5, rateLimitedLines: 0 }, 7, 8], 5],
  );
  assert.match(
    state.text,
    /^\{"ts":"[^"]+Z","audit":"gap","member":"m1","droppedLines":5,"rateLimitedLines":0\}$/m,
  );
});

for (const occasion of ["after an interval", "when the output is closed"] as const) {
  test(`without further requests, a gap line is written ${occasion}`, (t) => {
    const { state, open } = memoryDestination();
    const { output, write, fire } = outputOf(t, open);
    state.isFull = true;
    write(2);
    fire(10_000);
    state.isFull = false;
    if (occasion === "after an interval") fire(10_000);
    else output.close();
    assert.deepEqual(outlineOf(state.text), [{ droppedLines: 2, rateLimitedLines: 0 }]);
  });
}

test("a flood of rejections adds one gap line per interval, and not one per batch", (t) => {
  const { state, open } = memoryDestination();
  const { output, write, fire, dropped } = outputOf(t, open);
  for (let i = 0; i < 30; i++) {
    for (let j = 0; j < 1000; j++) output.write(entryOf({ outcome: "rejected" }));
    write(1);
  }
  fire(10_000);
  assert.deepEqual(
    outlineOf(state.text).filter((line) => typeof line === "object"),
    [{ droppedLines: dropped(), rateLimitedLines: dropped() }],
  );
});
