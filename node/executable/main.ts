// The main script of the single executable, which is Node with the bundle and the native addons as assets. It does what
// bin.mjs does for an installed package. This directory must not import the program, which it loads from the assets.
// .ci/release/executable.ts builds the file, and test/packages tests it.

import { writeFileSync } from "node:fs";
import { basename, dirname } from "node:path";
import type { Koffi } from "../lib/system-library.ts";
import { AddonError, loadAddon, writeAddons } from "./addons.ts";
import { assetPath, importAsset, serveAssets } from "./loader.ts";
import { restartWithJit } from "./restart.ts";

// The program also ignores this signal, but takes a while to load.
process.on("SIGUSR2", () => {});

const [, invokedPath = "", ...argv] = process.argv;
const programName = basename(invokedPath);

try {
  writeAddons(argv);
} catch (error) {
  if (!(error instanceof AddonError)) throw error;
  console.error(error.message);
  process.exit(1);
}
restartWithJit(loadAddon("koffi") as Koffi);
nameProcess();
serveAssets();
void run();

/** A child process of the demo names its module first, as it would for `node`. */
async function run(): Promise<void> {
  const [first = "", ...rest] = argv;
  const isChild = dirname(first) === assetPath("");
  if (isChild && first.endsWith("-process.js")) {
    await importAsset(basename(first));
    return;
  }
  const { main } = (await importAsset("main.js")) as typeof import("../main.ts");
  await (isChild ? main(rest, process.env) : main(argv, process.env, programName));
}

/** Lets `ps` and `pgrep` find the program as it was invoked. Node calls it "MainThread", and the restart changed argv[0]. */
function nameProcess(): void {
  if (process.argv0 !== invokedPath) process.title = [invokedPath, ...argv].join(" ");
  try {
    writeFileSync("/proc/self/comm", programName);
  } catch {
    // A sandbox may mount /proc read-only. Only the name in `ps` differs then.
  }
}
