// Runs a soak test as a program that takes `--minutes N`. It needs root. A run writes its logs, its samples and a chart
// of them to a directory, and prints the path.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import { isOutside, runInside } from "../tools/network.ts";
import { toolPath } from "../tools/toolchain.ts";
import { svgOf } from "./picture.ts";
import { type Panel, type Period, Recording } from "./series.ts";

export interface SoakOptions {
  readonly minutes: number;
  /** The directory for logs and results. Its subdirectory `data` is removed after a run that passed. */
  readonly directory: string;
  /** The run's minutes count from this call. */
  readonly startRecording: () => Recording;
  /** Fails the run from a callback or a background task. */
  readonly fail: (error: unknown) => void;
  /** Registers cleanup, which runs in reverse order, also after a failure. */
  readonly onEnd: (cleanUp: () => unknown) => void;
}

export interface Soak {
  /** The heading of the chart. */
  readonly heading: string;
  readonly minutes: { readonly short: number; readonly full: number };
  /** Drift is checked after this time, and only in a run that is at least 5 times as long. */
  readonly warmUpMinutes: number;
  /** The tools to build before the run enters its network namespace. */
  readonly tools: readonly string[];
  /** Rejects if a guarantee was broken. */
  run(options: SoakOptions): Promise<void>;
  /** Returns the time series that must not drift. */
  driftChecks(fromMinute: number, toMinute: number): readonly (readonly [Panel, line: string, Period])[];
}

/** Runs the soak test and exits the process, with code 0 if the test passed. */
export async function runSoak(soak: Soak): Promise<never> {
  const { values } = parseArgs({ options: { minutes: { type: "string" } } });
  const minutes = Number(values.minutes ?? soak.minutes[isFull ? "full" : "short"]);
  if (!(minutes >= soak.minutes.short)) {
    console.error(`--minutes is "${values.minutes}"; expected ${soak.minutes.short} or more`);
    exitProcess(2);
  }
  for (const tool of soak.tools) await toolPath(tool);
  if (isOutside) await runInside({ namespaces: ["net"] });

  const directory = mkdtempSync(join(tmpdir(), "soak-"));
  console.log(`${minutes} minutes, results in ${directory}`);
  let recording = new Recording();
  const save = (): void => {
    writeFileSync(join(directory, "samples.json"), JSON.stringify(recording.lines));
    writeFileSync(join(directory, "soak.svg"), svgOf(soak.heading, recording.lines, minutes));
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
    soak.run({ minutes, directory, startRecording, fail, onEnd }).then(() => resolve(true), fail);
  });
  clearInterval(saving);
  save();
  for (const cleanUp of cleanUps) await cleanUp();

  const isLongEnough = minutes >= 5 * soak.warmUpMinutes;
  for (const driftChecks of isLongEnough ? soak.driftChecks(soak.warmUpMinutes, minutes) : []) {
    if (!recording.checkDrift(...driftChecks)) hasPassed = false;
  }
  if (hasPassed) rmSync(join(directory, "data"), { recursive: true, force: true });
  console.log(
    `${hasPassed ? "passed" : "failed"}${isLongEnough ? "" : "; the run was too short to judge drift"}`,
  );
  return exitProcess(hasPassed ? 0 : 1);
}
