// Runs a soak test as a program that takes `--minutes N`. It needs root. A run leaves its logs, its samples and a picture
// of them in a folder, which it prints.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import { isOutside, runInside } from "../tools/network.ts";
import { toolPath } from "../tools/toolchain.ts";
import { pictureOf } from "./picture.ts";
import { type Panel, type Period, Recording } from "./series.ts";

export interface SoakOptions {
  readonly minutes: number;
  /** For logs and results. Its subfolder `data` is removed after a run that passed. */
  readonly folder: string;
  /** The run's minutes count from this call. */
  readonly startRecording: () => Recording;
  /** Ends the run from outside of its promise. */
  readonly fail: (error: unknown) => void;
  /** Registers cleanup, which runs in reverse order, also after a failure. */
  readonly onEnd: (cleanUp: () => unknown) => void;
}

export interface Soak {
  /** For the picture. */
  readonly heading: string;
  readonly minutes: { readonly short: number; readonly full: number };
  /** Drift is judged after this time, and only in a run that is at least five times as long. */
  readonly warmUpMinutes: number;
  /** Built before the run enters its network namespace. */
  readonly tools: readonly string[];
  /** Rejects if a guarantee was broken. */
  run(options: SoakOptions): Promise<void>;
  /** The lines that must not drift. */
  judged(fromMinute: number, toMinute: number): readonly (readonly [Panel, line: string, Period])[];
}

/** Ends the process, with 0 if the test has passed. */
export async function runSoak(soak: Soak): Promise<never> {
  const { values } = parseArgs({ options: { minutes: { type: "string" } } });
  const minutes = Number(values.minutes ?? soak.minutes[isFull ? "full" : "short"]);
  if (!(minutes >= soak.minutes.short)) {
    console.error(`--minutes is "${values.minutes}"; expected ${soak.minutes.short} or more`);
    exitProcess(2);
  }
  for (const tool of soak.tools) await toolPath(tool);
  if (isOutside) await runInside({ namespaces: ["net"] });

  const folder = mkdtempSync(join(tmpdir(), "soak-"));
  console.log(`${minutes} minutes, results in ${folder}`);
  let recording = new Recording();
  const save = (): void => {
    writeFileSync(join(folder, "samples.json"), JSON.stringify(recording.lines));
    writeFileSync(join(folder, "soak.svg"), pictureOf(soak.heading, recording.lines, minutes));
  };
  const saving = setInterval(save, 60_000);
  const cleanUps: (() => unknown)[] = [];
  let hasPassed = await new Promise<boolean>((resolve) => {
    const fail = (error: unknown): void => {
      console.log("FAIL", error);
      resolve(false);
    };
    for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => fail(signal));
    const startRecording = (): Recording => {
      recording = new Recording();
      return recording;
    };
    const onEnd = (cleanUp: () => unknown) => cleanUps.unshift(cleanUp);
    soak.run({ minutes, folder, startRecording, fail, onEnd }).then(() => resolve(true), fail);
  });
  clearInterval(saving);
  save();
  for (const cleanUp of cleanUps) await cleanUp();

  const isLongEnough = minutes >= 5 * soak.warmUpMinutes;
  for (const judged of isLongEnough ? soak.judged(soak.warmUpMinutes, minutes) : []) {
    if (!recording.judge(...judged)) hasPassed = false;
  }
  if (hasPassed) rmSync(join(folder, "data"), { recursive: true, force: true });
  console.log(
    `${hasPassed ? "passed" : "failed"}${isLongEnough ? "" : "; the run was too short to judge drift"}`,
  );
  return exitProcess(hasPassed ? 0 : 1);
}
