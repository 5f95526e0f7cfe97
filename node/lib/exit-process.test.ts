import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";

/** Keeps V8's compiler threads busy while the heap is almost full. */
const busyProgram = `
  import { exitProcess } from ${JSON.stringify(new URL("./exit-process.ts", import.meta.url).href)};
  const steps = Array.from({ length: 4000 }, (_, i) => "if (a % " + (i + 2) + " === 0) s += b * " + i + "; else s ^= a + " + i + ";");
  const functions = Array.from({ length: 12 }, (_, i) => new Function("a", "b", "let s = " + i + ";" + steps.join("") + "return s;"));
  let sum = 0;
  for (let round = 0; round < 25; round++) for (const one of functions) sum += one(round, sum & 255);
  const held = Array.from({ length: 24 }, () => new ArrayBuffer(16 << 20));
  exitProcess(held.length);
`;

test("exitProcess exits cleanly while V8's compiler threads are busy and the heap is almost full", () => {
  const exited = spawnSync(process.execPath, ["--input-type=module-typescript", "-e", busyProgram], {
    encoding: "utf8",
    timeout: 60_000,
  });
  assert.deepEqual([exited.signal, exited.status, exited.stderr], [null, 24, ""]);
});
