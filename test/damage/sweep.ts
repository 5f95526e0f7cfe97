// Damages a small data directory in every block and with bit flips, in both store formats. After each damage, every
// response must be right or the member must stop with its code, `inspect` must agree, and a salvage must return every
// key whose record is intact. For lost writes, it only measures how they are found.

import assert from "node:assert/strict";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { exitCodes } from "../../node/lib/fatal.ts";
import { type Damage, damagesOf, isLostWrite } from "./damages.ts";
import { createFixture, type Fixture, storeFile } from "./fixture.ts";
import { type Run, runMember } from "./real-member.ts";
import { judgeSalvage, readIntact } from "./salvage.ts";
import { runTrial, type Trial, writeDataDir } from "./trial.ts";

export interface SweepOptions {
  readonly format: 1 | 2;
  readonly seed: number;
  /** Selects damages by their number in the sweep. */
  readonly isChosen: (i: number, damage: Damage) => boolean;
  /**
   * Every so many chosen damages also go to a member process, alternately before its start and while it runs. A single
   * chosen damage is tried both ways, so that it reproduces either failure.
   */
  readonly processEvery?: number;
  readonly onOutcome: (outcome: string) => void;
  readonly onFailure: (text: string, error: unknown) => void;
}

const flipsPerFormat = 2_500;

export async function sweep({
  format,
  seed,
  isChosen,
  processEvery,
  onOutcome,
  onFailure,
}: SweepOptions): Promise<void> {
  const scratch = mkdtempSync(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), "etcdlike-damage-"));
  try {
    const fixture = await createFixture(join(scratch, "fixture"), format);
    const dataDir = join(scratch, "data");
    const inThread = await judgeInThread(dataDir, fixture);
    const inProcess = processEvery === undefined ? undefined : await judgeInProcess(dataDir, fixture);
    const chosen = [...damagesOf(fixture, seed, flipsPerFormat).entries()].filter(([i, damage]) =>
      isChosen(i, damage),
    );
    for (const [count, [i, damage]] of chosen.entries()) {
      try {
        for (const outcome of await inThread(damage, i)) onOutcome(outcome);
        const turn = count / (processEvery ?? 1);
        if (inProcess === undefined || !Number.isInteger(turn) || isLostWrite(damage)) continue;
        for (const isLater of chosen.length === 1 ? [false, true] : [turn % 2 === 1])
          onOutcome(await inProcess(damage, isLater && damage.path === storeFile));
      } catch (error) {
        onFailure(
          `--format ${format} --only ${i}: ${damage.kind} at ${damage.offset} of ${damage.path}`,
          error,
        );
      }
    }
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

async function judgeInThread(dataDir: string, fixture: Fixture) {
  writeDataDir(dataDir, fixture, undefined);
  const salvaged = await readIntact(dataDir);
  const intact = await runTrial(dataDir);
  assert.deepEqual([...intact.exits, ...intact.problems], [], "a false alarm");
  return async (damage: Damage, i: number): Promise<string[]> => {
    writeDataDir(dataDir, fixture, damage);
    const outcomes: string[] = [];
    const mayBeNewerFormat = damage.path.endsWith("FORMAT") && damage.kind === "bit flip";
    // With the WAL, the salvage hardly reads the store.
    const ways = damage.path !== storeFile ? [true] : i % 8 === 0 ? [true, false] : [false];
    for (const usesWal of mayBeNewerFormat || isLostWrite(damage) ? [] : ways) {
      const outcome = await judgeSalvage(dataDir, damage, salvaged, usesWal);
      outcomes.push(`salvage ${usesWal ? "with" : "without"} the WAL: ${outcome}`);
    }
    return [...outcomes, `${damage.kind}: ${judge(damage, await runTrial(dataDir), intact)}`];
  };
}

async function judgeInProcess(dataDir: string, fixture: Fixture) {
  writeDataDir(dataDir, fixture, undefined);
  const intact = await runMember(dataDir);
  assert.equal(intact.exitCode, undefined, "a false alarm");
  return async (damage: Damage, isLater: boolean): Promise<string> => {
    writeDataDir(dataDir, fixture, isLater ? undefined : damage);
    const run = await runMember(dataDir, isLater ? damage : undefined);
    return `process, damaged ${isLater ? "while it runs" : "before its start"}: ${judgeRun(run, intact, damage)}`;
  };
}

/** Returns how the damage was found. Throws if the member or `inspect` did wrong. */
function judge(damage: Damage, { responses, exits, problems }: Trial, intact: Trial): string {
  // FORMAT has no checksum, so another number in it looks like the store of a newer release.
  const isNewerFormat = damage.path.endsWith("FORMAT") && exits.get("start")?.reason === "UNKNOWN_ENTRY";
  if (isNewerFormat) return "stopped at the start";
  for (const [name, { reason, message }] of exits)
    if (!reason.endsWith("_DAMAGED")) throw new Error(`${name} ends with ${reason}: ${message}`);
  const isFound = exits.has("start") || exits.has("checker");
  // A member needs no `.snap` file while its WAL has all entries.
  const isUnneeded = damage.path.endsWith(".snap") && exits.size === 0;
  if (isFound !== problems.length > 0 && !isUnneeded)
    throw new Error(`inspect reports [${problems}], but the member [${[...exits.values()][0] ?? ""}]`);
  const wrong = [...responses]
    .filter(([name, digest]) => intact.responses.get(name) !== digest)
    .map(([name]) => name);
  if (isLostWrite(damage) && wrong.length > 0)
    return isFound ? "wrong until the checker finds it" : "wrong and not found";
  if (wrong.length > 0) throw new Error(`wrong responses to ${wrong.slice(0, 5).join(", ")}`);
  if (!isFound && exits.size > 0) throw new Error(`the checker misses ${[...exits.values()][0]}`);
  if (exits.has("start")) return "stopped at the start";
  if (exits.size > 1) return "stopped by a request";
  return isFound ? "right until the checker stops it" : "harmless";
}

/** Like `judge`, for a member process. */
function judgeRun({ responses, exitCode, log }: Run, intact: Run, damage: Damage): string {
  const wrong = responses.findIndex((digest, i) => digest !== intact.responses[i]);
  if (wrong >= 0) throw new Error(`the member process gave a wrong response to request ${wrong}`);
  if (exitCode === undefined) return "right";
  const codes: (number | null)[] = [exitCodes.STORE_DAMAGED, exitCodes.WAL_DAMAGED];
  if (damage.path.endsWith("FORMAT")) codes.push(exitCodes.UNKNOWN_ENTRY);
  if (!codes.includes(exitCode)) throw new Error(`the member process exited with ${exitCode}: ${log}`);
  return `exit code ${exitCode}`;
}
