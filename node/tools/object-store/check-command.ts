// The command `etcdlike storage check`, which runs the storage contract against a user's own bucket or volume.

import { randomBytes } from "node:crypto";
import { untilInterrupted } from "../../lib/interruption.ts";
import { plainLine } from "../../lib/text/plain-text.ts";
import type { Command } from "../command.ts";
import { contractCases } from "./contract.ts";
import { bucketForms, serversOf, storageFlags, storageHelp } from "./flags.ts";
import { locationIn, openStore, parseDir } from "./location.ts";
import { type ArtifactStore, StoreError, uriOf } from "./store.ts";

export const check: Command = {
  synopsis: "LOCATION [flags]",
  summary: "Checks that a bucket or a directory behaves as snapshots and archives need it to.",
  details: `It writes about 70 MB into a new directory below LOCATION, and deletes that afterwards. It touches no other file, and exits
with 1 if a check fails.
LOCATION is a directory, ${bucketForms}.
${storageHelp}`,
  wordCount: [1, 1],
  flags: storageFlags,
  async run({ given, words: [text = ""], write }) {
    const name = `etcdlike-check-${randomBytes(8).toString("hex")}/`;
    const location = locationIn(parseDir(text, serversOf(given)), name);
    const stop = new AbortController();
    const dir = await openStore(location, stop.signal);
    const print = (line: string) => void write(1, `${plainLine(line)}\n`);
    // Files that are left would keep a location from counting as empty.
    const results = await untilInterrupted(stop, async () => {
      // Wrong credentials or a wrong address end the command here, instead of failing every check in the same way.
      await dir.extendedBy("first").write([]);
      print(`Checking in ${uriOf(location)}`);
      return runChecks(dir, stop.signal, print);
    });
    const failedCount = results.filter((hasPassed) => !hasPassed).length;
    print(`${results.length - failedCount} passed, ${failedCount} failed`);
    return { exitCode: failedCount === 0 ? 0 : 1, stdout: "", stderr: "" };
  },
};

/** Prints and returns whether each check has passed. After `stop`, it only deletes the files. */
async function runChecks(
  dir: ArtifactStore,
  stop: AbortSignal,
  print: (line: string) => void,
): Promise<readonly boolean[]> {
  const results: boolean[] = [];
  const report = (title: string, error: Error | undefined) => {
    results.push(error === undefined);
    print(`${error === undefined ? "ok    " : "FAILED"}  ${title}`);
    for (const line of error?.message.split("\n").filter(Boolean) ?? []) print(`          ${line}`);
  };
  for (const [i, [title, run]] of Object.entries(contractCases).entries()) {
    const error = await errorOf(run(dir.extendedBy(`${i}/`)));
    if (stop.aborted) break;
    report(title, error);
  }
  report("the test files can be deleted", await errorOf(removeAll(dir)));
  return results;
}

function errorOf(work: Promise<void>): Promise<Error | undefined> {
  return work.then(
    () => undefined,
    (error: Error) => error,
  );
}

/** Deletes the files, and then the directories from the deepest up. Rejects if a file is left. */
async function removeAll(dir: ArtifactStore): Promise<void> {
  const names = await namesIn(dir);
  for (const name of names) await dir.extendedBy(name).remove({ isPermanent: true });
  const caseDirs = Object.keys(contractCases).map((_, i) => `${i}/`);
  const dirs = new Set(["", ...caseDirs, ...names.flatMap(parentsOf)]);
  for (const name of [...dirs].sort((a, b) => b.length - a.length)) await dir.extendedBy(name).remove();
  const left = await namesIn(dir);
  if (left.length > 0) throw new Error(`${left.length} files are still listed, such as ${left[0]}`);
}

async function namesIn(dir: ArtifactStore): Promise<readonly string[]> {
  const names: string[] = [];
  try {
    for await (const { name } of dir.list()) names.push(name);
  } catch (error) {
    if (!(error instanceof StoreError && error.reason === "missing")) throw error;
  }
  return names;
}

/** Returns "a/" and "a/b/" for "a/b/c". */
function parentsOf(name: string): readonly string[] {
  return [...name.matchAll(/\//g)].map(({ index }) => name.slice(0, index + 1));
}
