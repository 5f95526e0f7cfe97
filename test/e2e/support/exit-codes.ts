// Runs commands as real processes in each situation of the manual's table of exit codes. It needs root, for a small tmpfs
// and for strace, which sends a signal at an exact point of a command's work.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, statfsSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { ExitCodeRow, Situation } from "../../docs/exit-codes.ts";
import { debianTool } from "../../tools/debian.ts";
import type { Finished, Running } from "./command.ts";

/** Prepares a run in the empty directory `dir`, and returns the arguments after the command's name. */
export type Arguments = (dir: string) => readonly string[] | Promise<readonly string[]>;

export interface Scenario {
  /** A run that succeeds unless it is interrupted or its disk is full. */
  readonly works: Arguments;
  /** The run to interrupt, if that of `works` does not reach `interruptAt`. */
  readonly waits?: Arguments;
  /** Runs that fail, each with what it prints. */
  readonly fails: readonly (readonly [Arguments, RegExp])[];
  readonly partial?: readonly (readonly [Arguments, RegExp])[];
  /** The signal arrives at one of these system calls, or when the command has printed this text. */
  readonly interruptAt: { readonly syscalls: string; readonly path?: string } | { readonly text: string };
  /** Whether the command needs space in `dir`. Otherwise, its standard output is what has no space. */
  readonly needsSpace?: boolean;
  /** What the full disk has left. The default is enough for directories and small files. */
  readonly spareBytes?: number;
  /** Whether the command runs until it gets a signal. */
  readonly isEndless?: boolean;
  /** What an endless command prints when it waits for space. */
  readonly retryText?: string;
  /** Asserts that a run which has not succeeded has left no partial result in `dir`. */
  readonly checkLeft?: (dir: string) => void | Promise<void>;
}

/** Starts a command of the table, with `prefix` before the program. */
export type Start = (prefix: readonly string[], command: string, args: readonly string[]) => Running;

export function testExitCodes(
  rows: readonly ExitCodeRow[],
  scenarios: Readonly<Record<string, Scenario>>,
  start: Start,
): void {
  for (const { command, codes } of rows) {
    test(`${command} exits with the codes of the manual`, async (t) => {
      const scenario = scenarios[command];
      assert.ok(scenario !== undefined, "the command has no scenario");
      assert.equal(scenario.partial !== undefined, codes.has("partial result"));
      const trial = new Trial(t, scenario, (prefix, args) => start(prefix, command, args));
      if (scenario.isEndless !== true) await t.test("success", () => trial.succeeds());
      for (const [situation, code] of codes) await t.test(situation, () => trial.check(situation, code));
    });
  }
}

class Trial {
  readonly #t: TestContext;
  readonly #scenario: Scenario;
  readonly #start: (prefix: readonly string[], args: readonly string[]) => Running;

  constructor(
    t: TestContext,
    scenario: Scenario,
    start: (prefix: readonly string[], args: readonly string[]) => Running,
  ) {
    this.#t = t;
    this.#scenario = scenario;
    this.#start = start;
  }

  async succeeds(): Promise<void> {
    const running = this.#start([], await this.#scenario.works(this.#newDisk()));
    await expectCode(running, 0);
  }

  async check(situation: Situation, code: number): Promise<void> {
    const { fails, partial = [], checkLeft } = this.#scenario;
    if (situation === "full disk") return this.#fillDisk(code);
    if (situation === "interruption") {
      await this.#interrupt("SIGINT", code);
      return this.#interrupt("SIGTERM", code === 0 ? 0 : 128 + constants.signals.SIGTERM);
    }
    for (const [argumentsOf, text] of situation === "failure" ? fails : partial) {
      const dir = this.#newDisk();
      const running = this.#start([], await argumentsOf(dir));
      running.child.stdin.end();
      const { stdout, stderr } = await expectCode(running, code);
      assert.match(stdout + stderr, text);
      if (situation === "failure") await checkLeft?.(dir);
    }
  }

  async #interrupt(signal: NodeJS.Signals, code: number): Promise<void> {
    const { works, waits = works, interruptAt: at, checkLeft } = this.#scenario;
    const dir = this.#newDisk();
    const prefix = "text" in at ? [] : await signalPrefixOf(signal, at);
    const running = this.#start(prefix, await waits(dir));
    if ("text" in at) await running.printed(at.text).then(() => running.child.kill(signal));
    await expectCode(running, code);
    await checkLeft?.(dir);
  }

  async #fillDisk(code: number): Promise<void> {
    const { works, needsSpace, spareBytes = 64 << 10, retryText, checkLeft } = this.#scenario;
    const dir = this.#newDisk();
    const args = await works(dir);
    const { blocks, bfree, bsize } = statfsSync(dir);
    resize(dir, (blocks - bfree) * bsize + spareBytes);
    const running = this.#start(needsSpace ? [] : ["sh", "-c", 'exec "$@" >/dev/full', "-"], args);
    if (retryText !== undefined) await running.printed(retryText).then(() => running.child.kill("SIGTERM"));
    const { stdout, stderr } = await expectCode(running, code);
    assert.match(stdout + stderr, /no space left|ENOSPC|bytes free|free space/i);
    assert.doesNotMatch(stdout, /"isSound":false/, "a full disk says nothing about a backup");
    resize(dir, diskBytes);
    if (needsSpace) await checkLeft?.(dir);
  }

  #newDisk(): string {
    const dir = mkdtempSync(join(tmpdir(), "etcdlike-disk-"));
    execFileSync("mount", ["-t", "tmpfs", "-o", `size=${diskBytes},mode=0700`, "tmpfs", dir]);
    this.#t.after(() => {
      execFileSync("umount", ["--lazy", dir]);
      rmSync(dir, { recursive: true });
    });
    return dir;
  }
}

const diskBytes = 1 << 30;

function resize(dir: string, bytes: number): void {
  execFileSync("mount", ["-o", `remount,size=${bytes}`, dir]);
}

async function signalPrefixOf(
  signal: NodeJS.Signals,
  { syscalls, path }: { readonly syscalls: string; readonly path?: string },
): Promise<readonly string[]> {
  const filter = [`--trace=${syscalls}`, ...(path === undefined ? [] : [`--trace-path=${path}`])];
  const injection = `--inject=${syscalls}:signal=${signal}:when=1`;
  return [await debianTool("strace"), "--follow-forks", "--output=/dev/null", ...filter, injection];
}

/** Compares the exit code as a shell reports it. */
async function expectCode(running: Running, code: number): Promise<Finished> {
  const finished = await running.finished;
  const actual = finished.code ?? 128 + constants.signals[running.child.signalCode ?? "SIGKILL"];
  assert.equal(
    actual,
    code,
    `exit code ${actual}: ${finished.stdout.slice(-1_000)}${finished.stderr.slice(-2_000)}`,
  );
  return finished;
}
