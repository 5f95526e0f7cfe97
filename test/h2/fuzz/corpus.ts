// The fuzzer's seed inputs. Every run first replays the committed corpus, and then the finds: inputs that earlier runs
// on this machine cached because they added coverage. `--merge-corpus` merges the finds into the committed corpus.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";

/** One input per line, in hex. */
export const corpusFile = join(import.meta.dirname, "corpus.txt");
const cacheDir = process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache");
export const findsFile = join(cacheDir, "etcdlike-fuzz", "h2.txt");
/** A one-minute run finds about 150 inputs. At 2 KiB each, this many take 8 MiB in hex. */
const findsMax = 2_000;

/** Returns no inputs if the file does not exist. */
export function readInputs(file: string): Buffer[] {
  let text = "";
  try {
    text = readFileSync(file, "latin1");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
  return text
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => Buffer.from(line, "hex"));
}

/** Caches the most recent `findsMax` finds. */
export function keepFinds(finds: readonly Buffer[]): void {
  mkdirSync(dirname(findsFile), { recursive: true });
  writeFileSync(findsFile, linesOf(finds.slice(-findsMax)).join(""));
}

/** Writes the corpus, and deletes the cached finds, because the corpus now has the useful ones. */
export function writeCorpus(corpus: readonly Buffer[]): void {
  writeFileSync(corpusFile, linesOf(corpus).sort().join(""));
  rmSync(findsFile, { force: true });
}

function linesOf(inputs: readonly Buffer[]): string[] {
  return inputs.map((input) => `${input.toString("hex")}\n`);
}
