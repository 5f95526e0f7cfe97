// Builds the bundle that the images and the npm package contain, cached by a hash of the sources. Tests run it instead
// of the sources, because it starts in less than half the time.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";

const checkout = join(import.meta.dirname, "..", "..");
/** Inside the checkout, because a bundle finds the native packages in `node_modules`. */
const bundles = join(checkout, ".tmp", "bundles");
const inputDirs = ["node", "operator", "proto/gen", "charts/etcdlike/runbooks"];
/** The last file lists the packages that are installed. */
const inputFiles = ["package.json", "tsconfig.json", "node_modules/.package-lock.json"];
const testCode = /\.test\.ts$|\/(testing|testdata)\//;
/** Longer than any suite runs, so that no bundle is removed while it is in use. */
const unusedMsMax = 24 * 3_600_000;

/** The program that `npm start` runs. */
export const sourceProgram = join(checkout, "node", "bin.mjs");

let chosen: string | undefined;

/**
 * Returns the path of a program in the bundle of the current sources, and builds the bundle if necessary. A process keeps
 * the bundle of its first call.
 */
export function bundledProgram(program: "node/bin.mjs" | "operator/main.js" = "node/bin.mjs"): string {
  while (chosen === undefined) {
    const directory = join(bundles, hashOfSources());
    if (fs.existsSync(directory)) {
      fs.utimesSync(directory, new Date(), new Date());
      chosen = directory;
    } else {
      fs.mkdirSync(bundles, { recursive: true });
      execFileSync("flock", [bundles, process.execPath, import.meta.filename]);
    }
  }
  return join(chosen, "dist", program);
}

function hashOfSources(): string {
  const files = inputDirs
    .flatMap((directory) =>
      fs.readdirSync(join(checkout, directory), { recursive: true, withFileTypes: true }),
    )
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name).slice(checkout.length + 1))
    .filter((file) => !testCode.test(file));
  const hash = createHash("sha256");
  for (const file of [...inputFiles, ...files.sort()]) {
    const content = fs.readFileSync(join(checkout, file));
    hash.update(`${file}\0${content.length}\0`).update(content);
  }
  return hash.digest("hex").slice(0, 16);
}

/** Runs under the lock. It keeps no bundle if the sources changed during the build. */
function build(): void {
  const hash = hashOfSources();
  if (fs.existsSync(join(bundles, hash))) return;
  for (const name of fs.readdirSync(bundles)) {
    const directory = join(bundles, name);
    if (Date.now() - fs.statSync(directory).mtimeMs > unusedMsMax) fs.rmSync(directory, { recursive: true });
  }
  const unfinished = join(bundles, "unfinished");
  execFileSync(process.execPath, [join(checkout, "node", "build.mjs"), `--into=${unfinished}`]);
  if (hashOfSources() === hash) fs.renameSync(unfinished, join(bundles, hash));
}

if (import.meta.main) build();
