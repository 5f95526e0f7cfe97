// The runner of `npm test`, for the tests that need only Node and the npm packages. It knows nothing of the suites in
// ../tiers. ../runner.long.test.ts tests it with files that fail in each way.
import { join } from "node:path";
import { parseArgs } from "node:util";
import { runBatches } from "./run.ts";
import { batchesOf } from "./selection.ts";

const usage = `Usage:
  npm test                      run the short tests
  npm test -- PART...           run all tests of the files whose paths contain a PART
  npm test -- --long [PART...]  run only the long tests

With ETCDLIKE_TEST_MODE=full, the tests run in their full form.`;

function reject(message: string): never {
  console.error(message);
  process.exit(2);
}

const { values, positionals: parts } = (() => {
  try {
    return parseArgs({
      allowPositionals: true,
      options: { long: { type: "boolean" }, help: { type: "boolean" } },
    });
  } catch (error) {
    return reject(`${(error as Error).message}\n\n${usage}`);
  }
})();
if (values.help) {
  console.log(usage);
  process.exit(0);
}

const root = join(import.meta.dirname, "..", "..");
const length = values.long ? "long" : parts.length === 0 ? "short" : "any";
const batches = batchesOf(root, { length, parts });
if (batches.length === 0) reject(`No ${values.long ? "long test" : "test file"} matches ${parts.join(" ")}.`);

// Each batch is a process, and each store has a thread. Without the cache, all of them strip and compile their modules.
process.env["NODE_COMPILE_CACHE"] ??= join(root, "node_modules", ".cache", "etcdlike");
// After an interrupt, the report names the tests that were running, which is how a hanging test is found.
const interrupt = new AbortController();
for (const name of ["SIGINT", "SIGTERM"]) process.on(name, () => interrupt.abort());
const hasPassed = await runBatches(batches, { root, signal: interrupt.signal, print: console.log });
process.exitCode = hasPassed ? 0 : 1;
