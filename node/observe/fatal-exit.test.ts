import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { exitCodes, FatalError, type FatalReason } from "../lib/fatal.ts";
import { terminationMessage } from "./fatal-exit.ts";

test("every fatal reason has a distinct exit code in the termination message", () => {
  const codes = (Object.keys(exitCodes) as FatalReason[]).map((reason) => {
    const { exitCode, line } = terminationMessage(
      new FatalError(reason, "text", { file: "f", offset: 8 }),
      new Date(0),
    );
    const parsed: unknown = JSON.parse(line);
    assert.deepEqual(parsed, {
      level: "fatal",
      ts: "1970-01-01T00:00:00.000000Z",
      caller: "observe/fatal-exit.ts",
      msg: "text",
      reason,
      "exit-code": exitCode,
      file: "f",
      offset: 8,
    });
    return exitCode;
  });
  assert.equal(new Set(codes).size, codes.length);
});

test("escapes control characters in the termination message", () => {
  const { line } = terminationMessage(new Error("\x9b2J\u202e"), new Date(0));
  assert.match(line, /"msg":"\\u009b2J\\u202e"/);
});

test("a fatal error writes the same single line to stderr and the termination log", () => {
  const dir = mkdtempSync(join(tmpdir(), "etcdlike-exit-"));
  try {
    const path = join(dir, "termination-log");
    const run = (body: string) =>
      spawnSync(
        process.execPath,
        [
          "--input-type=module-typescript",
          "-e",
          `import { exitWith, installFatalExit } from ${JSON.stringify(new URL("./fatal-exit.ts", import.meta.url).href)};
           import { FatalError } from ${JSON.stringify(new URL("../lib/fatal.ts", import.meta.url).href)};
           ${body}`,
        ],
        { encoding: "utf8", env: { ...process.env, TERMINATION_LOG: path } },
      );
    const fatal = run(
      `exitWith(new FatalError("WAL_DAMAGED", "crc", { file: "w", offset: 16, index: 3 }), { terminationLog: process.env.TERMINATION_LOG });`,
    );
    assert.equal(fatal.status, exitCodes.WAL_DAMAGED);
    assert.equal(fatal.stderr.split("\n").length, 2);
    assert.equal(readFileSync(path, "utf8"), fatal.stderr);
    const { reason, file, offset, index } = JSON.parse(fatal.stderr) as Record<string, unknown>;
    assert.deepEqual([reason, file, offset, index], ["WAL_DAMAGED", "w", 16, 3]);

    const bug = run(
      `installFatalExit((error) => exitWith(error, { terminationLog: process.env.TERMINATION_LOG })); Promise.reject(new TypeError("a bug"));`,
    );
    assert.equal(bug.status, 1);
    const fields = JSON.parse(bug.stderr) as Record<string, unknown>;
    assert.equal(fields["msg"], "a bug");
    assert.match(String(fields["stack"]), /TypeError: a bug\n/);
  } finally {
    rmSync(dir, { recursive: true });
  }
});
