// The files that can change a suite's result. They decide what `--changed` runs, and how long a cached result is valid.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Suite } from "./table.ts";

type SuiteInputs = Pick<Suite, "command" | "covers" | "needs">;

const alwaysCovered = ["package.json", "package-lock.json", "tsconfig.json", ".npmrc"];
/** The pinned versions of the Go tools. */
const goTools = "test/tools/go/";
/** The files of `npm test`. Another suite that covers their directory depends on them only if it runs or imports them. */
const unitTest =
  /^(node|operator|test\/(sim|chaos|damage|soak))\/.*\.test\.ts$|^(node|operator)\/.*\/testing\/.*\.ts$/;
/** Matches a relative import, or the name of a sibling file, as in `join(import.meta.dirname, "x.ts")`. */
const reference = /"(\.{1,2}\/[^"]+|[\w-]+\.(?:ts|mjs|c|py))"/g;

export class Checkout {
  readonly #directory: string;
  /** Tracked and new files, without ignored ones. */
  readonly #files: ReadonlySet<string>;
  readonly #contents = new Map<string, Buffer>();

  constructor(directory: string) {
    this.#directory = directory;
    const listed = this.#git("ls-files", "-z", "--cached", "--others", "--exclude-standard");
    this.#files = new Set(listed.filter((file) => existsSync(join(directory, file))).sort());
  }

  /** Returns the files that a suite covers or that its command names, and all files that they reference transitively. */
  inputsOf(suite: SuiteInputs): ReadonlySet<string> {
    const inputs = new Set([...this.#files].filter((file) => covers(suite, file)));
    // The iteration also visits the files that it adds.
    for (const file of inputs) {
      if (!/\.(ts|mjs)$/.test(file)) continue;
      for (const [, path = ""] of this.#read(file).toString().matchAll(reference)) {
        const target = join(dirname(file), path);
        if (this.#files.has(target)) inputs.add(target);
      }
    }
    return inputs;
  }

  /** Returns a cache key, which changes with the suite's command and with each of its inputs. */
  keyOf(suite: SuiteInputs): string {
    const hash = createHash("sha256").update(suite.command);
    for (const file of [...this.inputsOf(suite)].sort()) {
      const content = this.#read(file);
      hash.update(`\0${file}\0${content.length}\0`).update(content);
    }
    return hash.digest("hex").slice(0, 16);
  }

  /** The suites that are affected by what this branch and the working tree have changed since a commit. */
  affectedSince<T extends SuiteInputs>(commit: string, suites: readonly T[]): T[] {
    const changed = [
      ...this.#git("diff", "-z", "--name-only", "--no-renames", "--merge-base", commit),
      ...this.#git("ls-files", "-z", "--others", "--exclude-standard"),
    ];
    return suites.filter((suite) => {
      const inputs = this.inputsOf(suite);
      // A deleted file is no longer an input.
      return changed.some((file) => inputs.has(file) || covers(suite, file));
    });
  }

  #read(file: string): Buffer {
    const content = this.#contents.get(file) ?? readFileSync(join(this.#directory, file));
    this.#contents.set(file, content);
    return content;
  }

  #git(...args: string[]): string[] {
    const options = { cwd: this.#directory, encoding: "utf8", maxBuffer: 1 << 26 } as const;
    return execFileSync("git", args, options).split("\0").filter(Boolean);
  }
}

function covers(suite: SuiteInputs, file: string): boolean {
  if (suite.covers.includes("") || alwaysCovered.includes(file)) return true;
  const isNamed = (word: string) => file === word || (word.endsWith("/") && file.startsWith(word));
  if (suite.command.split(" ").some(isNamed)) return true;
  if (file.startsWith(goTools)) return suite.needs?.includes("Go") === true;
  return !unitTest.test(file) && suite.covers.some((start) => file.startsWith(start));
}
