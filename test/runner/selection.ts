// Decides which tests a run has, and which files share a process.
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** The test files that need only Node and the npm packages. All others belong to suites with programs of their own. */
const patterns = [
  "{node,operator}/**/*.test.ts",
  "test/*.test.ts",
  "test/{sim,chaos,damage,soak}/**/*.test.ts",
];

/** A test or a `describe` is long if its name ends with this. */
export const longSuffix = " [long]";
/** Every test in such a file is long. */
export const isLongFile = (file: string): boolean => file.endsWith(".long.test.ts");

export interface Selection {
  readonly length: "short" | "long" | "any";
  /** If there are any, a file's path must contain one of them. */
  readonly parts: readonly string[];
}

export interface Batch {
  /** Paths from the root, which run in turn in one process. */
  readonly files: readonly string[];
  /** The flags of Node that select tests by name. */
  readonly flags: readonly string[];
}

/** Neighboring files load and optimize the same modules, which costs more than most tests, so they share a process. */
const batchFilesMax = 16;
/** Long batches are smaller, so that none of them is still running alone at the end. */
const longBatchFilesMax = 3;
/** A file that measures or modifies its process runs in a separate process. */
const needsOwnProcess = /process\.(memoryUsage|env)|setFlagsFromString/;

/** Returns the batches in the order in which they start. They do not depend on the number of cores. */
export function batchesOf(root: string, { length, parts }: Selection): Batch[] {
  const suffixPattern = `${RegExp.escape(longSuffix)}$`;
  const textOf = (file: string) => readFileSync(join(root, file), "utf8");
  const split = (files: readonly string[], filesMax: number, flags: readonly string[]): Batch[] => {
    const alone = files.filter((file) => needsOwnProcess.test(textOf(file)));
    const shared = files.filter((file) => !alone.includes(file));
    const batches: Batch[] = [];
    while (shared.length > 0) batches.push({ files: shared.splice(0, filesMax), flags });
    return [...batches, ...alone.map((file) => ({ files: [file], flags }))];
  };

  const files = globSync(patterns, { cwd: root })
    .filter((file) => parts.length === 0 || parts.some((part) => file.includes(part)))
    .sort();
  const others = files.filter((file) => !isLongFile(file));
  if (length === "short") return split(others, batchFilesMax, [`--test-skip-pattern=${suffixPattern}`]);
  const longFiles = split(files.filter(isLongFile), longBatchFilesMax, []);
  if (length === "any") return [...longFiles, ...split(others, batchFilesMax, [])];
  const withLongTests = others.filter((file) => textOf(file).includes(longSuffix));
  // These start first, each in its own process, because the simulators are among them and take longest.
  return [...split(withLongTests, 1, [`--test-name-pattern=${suffixPattern}`]), ...longFiles];
}
