// Runs every unit and simulation test that needs npm packages only. Arguments narrow it to matching paths.
// With ETCDLIKE_TEST_MODE=full, it runs the full forms of the tests.
// As a whole: an older Node does not export globSync, and would exit before the check below.
import fs from "node:fs";
import { availableParallelism } from "node:os";
import { run } from "node:test";
import { spec } from "node:test/reporters";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));
const needed = [24, 18, 1];
const found = process.versions.node.split(".").map(Number);
const difference = found.map((part, i) => part - needed[i]).find((d) => d !== 0) ?? 0;
if (difference < 0) {
  console.error(
    `Node ${process.versions.node} found, ${needed.join(".")} or newer needed: run "npm ci" on Linux x64 or arm64, or install Node 24.`,
  );
  process.exit(1);
}

/** These files take longest. They start first, so that no core is left with one of them at the end. */
const slow =
  /^(operator\/clusters\/[^/]*|test\/(sim|requests)\/.*|node\/commands\/archive-command.*|node\/storage\/lmdb\/(engine|build-generation).*)$/;

const wanted = process.argv.slice(2);
const files = fs
  .globSync(
    [
      "node/**/*.test.ts",
      "operator/**/*.test.ts",
      "test/*.test.ts",
      "test/{sim,chaos,requests}/**/*.test.ts",
    ],
    { cwd: root },
  )
  .filter((file) => wanted.length === 0 || wanted.some((part) => file.includes(part)))
  .sort()
  .sort((a, b) => Number(slow.test(b)) - Number(slow.test(a)));
if (files.length === 0) {
  console.error(`no test file matches ${wanted.join(" ")}`);
  process.exit(1);
}
// Each test file is a process, and each store has a thread. Without the cache, all of them strip and compile their modules.
process.env.NODE_COMPILE_CACHE ??= `${root}node_modules/.cache/etcdlike`;
process.chdir(root);
// One more file than cores, because some tests wait for the disk or for a timer.
run({ files, concurrency: availableParallelism() + 1 })
  .on("test:fail", () => {
    process.exitCode = 1;
  })
  .compose(spec)
  .pipe(process.stdout);
