// The soak tests, which docs/reliability.md describes. They need root.
//
//   node test/soak/main.ts members|operator [--minutes N] [--seed N]
//
// A run leaves its logs, its samples and a picture of them in a folder, which it prints.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { endProcess } from "../../node/lib/end-process.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import { isOutside, runInside } from "../tools/network.ts";
import { toolPath } from "../tools/toolchain.ts";
import { memberSoak } from "./members.ts";
import { pictureOf } from "./picture.ts";
import { Recording } from "./series.ts";
import type { Soak } from "./soak.ts";

const soaks = new Map<string | undefined, Soak>([["members", memberSoak]]);
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { minutes: { type: "string" }, seed: { type: "string", default: "1" } },
});
const soak = soaks.get(positionals[0]) ?? usage();
const minutes = Number(values.minutes ?? soak.minutes[isFull ? "full" : "short"]);
if (!(minutes >= soak.minutes.short)) usage();

for (const tool of soak.tools) await toolPath(tool);
if (isOutside) await runInside({ namespaces: ["net"] });

const folder = mkdtempSync(join(tmpdir(), `soak-${positionals[0]}-`));
console.log(`${minutes} minutes, seed ${values.seed}, results in ${folder}`);
let recording = new Recording();
const cleanUps: (() => unknown)[] = [];
const saving = setInterval(save, 60_000);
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
  soak
    .run({ minutes, seed: Number(values.seed), folder, startRecording, fail, onEnd })
    .then(() => resolve(true), fail);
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
endProcess(hasPassed ? 0 : 1);

function save(): void {
  writeFileSync(join(folder, "samples.json"), JSON.stringify(recording.lines));
  writeFileSync(join(folder, "soak.svg"), pictureOf(soak.heading, recording.lines, minutes));
}

function usage(): never {
  const choices = [...soaks].map(([name, { minutes }]) => `${name} (at least ${minutes.short} minutes)`);
  console.error(`usage: main.ts NAME [--minutes N] [--seed N], where NAME is ${choices.join(" or ")}`);
  return endProcess(2);
}
