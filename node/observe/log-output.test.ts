import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, constants, existsSync, openSync, readFileSync, readSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { eventually } from "../lib/testing/eventually.ts";
import { scratchDir } from "../lib/testing/scratch.ts";
import { type LogOutput, StreamOutput } from "./log-output.ts";

const info = { level: "info", caller: "a/b.ts:1" } as const;

test("buffers lines for a slow reader, and drops and counts lines beyond the limit", async (t) => {
  const path = join(scratchDir(t), "pipe");
  execFileSync("mkfifo", [path]);
  const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const writer = openSync(path, constants.O_WRONLY | constants.O_NONBLOCK);
  t.after(() => [reader, writer].map(closeSync));
  let dropped = 0;
  const output: LogOutput = new StreamOutput(writer, {
    bufferBytesMax: 64 * 1024,
    onDropped: (lines) => {
      dropped += lines;
    },
  });
  const count = 400;
  const line = `${"x".repeat(1023)}\n`;
  for (let i = 0; i < count; i++) output.write(line, info);
  let read = 0;
  const buffer = Buffer.alloc(1 << 20);
  await eventually("the reader to get what was kept", () => {
    try {
      read += readSync(reader, buffer);
    } catch (error) {
      assert.equal((error as NodeJS.ErrnoException).code, "EAGAIN");
    }
    return dropped > 0;
  });
  try {
    read += readSync(reader, buffer);
  } catch {
    // The pipe was already empty.
  }
  assert.equal(read, (count - dropped) * line.length);
  output.write("later\n", info);
  assert.equal(readSync(reader, buffer), 6);
});

test("flushes all buffered lines when the process exits", async (t) => {
  const file = join(scratchDir(t), "lines");
  const module = JSON.stringify(join(import.meta.dirname, "logger.ts"));
  const program = `
    import { createLogger } from ${module};
    const log = createLogger({ level: "info", format: "json", outputs: ["stdout"], rotation: undefined });
    for (let i = 0; i < 3000; i++) log.info("line", { i });
    process.exit(0);`;
  const shell = `"$0" --input-type=module-typescript -e "$1" | (sleep 0.2; cat > "$2")`;
  const child = spawn("sh", ["-c", shell, process.execPath, program, file], { stdio: "inherit" });
  await once(child, "exit");
  assert.equal(readFileSync(file, "utf8").split("\n").length, 3001);
});

test("logging does not block a process whose stdout is not read", async (t) => {
  const file = join(scratchDir(t), "done");
  const module = JSON.stringify(join(import.meta.dirname, "logger.ts"));
  const program = `
    import { writeFileSync } from "node:fs";
    import { createLogger } from ${module};
    const log = createLogger({ level: "info", format: "json", outputs: ["stdout"], rotation: undefined });
    for (let i = 0; i < 5000; i++) log.info("a line that nobody reads yet", { i });
    writeFileSync(${JSON.stringify(file)}, "");
    process.exit(0);`;
  // Node connects children through sockets, as systemd does.
  const child = spawn(process.execPath, ["--input-type=module-typescript", "-e", program], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  t.after(() => child.kill());
  await eventually("the process to get past its lines", () => existsSync(file));
  assert.equal(child.stdout.readableFlowing, null);
});

test("two outputs on one pipe never write into each other's lines", (t) => {
  const path = join(scratchDir(t), "pipe");
  execFileSync("mkfifo", [path]);
  const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const writers = ["a", "b"].map(() => openSync(path, constants.O_WRONLY | constants.O_NONBLOCK));
  t.after(() => [reader, ...writers].map(closeSync));
  const outputs = writers.map((writer) => new StreamOutput(writer, {}));
  // A pipe splits a write of more than 4 KiB when it is nearly full.
  const lines = ["a".repeat(30_000), "b".repeat(7_000)];
  const count = 25;
  for (let i = 0; i < count; i++) for (const [n, output] of outputs.entries()) output.write(`${lines[n]}\n`);
  const buffer = Buffer.alloc(10_000);
  let text = "";
  for (let turn = 0; text.length < count * (lines.join("\n").length + 1); turn++) {
    outputs[turn % 2]?.flush();
    outputs[(turn + 1) % 2]?.flush();
    text += buffer.toString("latin1", 0, readSync(reader, buffer));
  }
  assert.deepEqual(new Set(text.trimEnd().split("\n")), new Set(lines));
});
