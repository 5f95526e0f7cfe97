// Runs every unit and simulation test that needs only npm packages. Arguments narrow the run to matching paths.
// The operator's long scenarios run only if an argument selects them; the gate does that.
// With ETCDLIKE_TEST_MODE=full, it runs the long variants of the tests.
// node:fs is imported as a whole: an older Node does not export globSync, and would exit before the version check
// below.
import fs from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { run } from "node:test";
import { spec } from "node:test/reporters";
import { fileURLToPath, pathToFileURL } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));
const needed = [24, 18, 1];
const found = process.versions.node.split(".").map(Number);
const difference = found.map((part, i) => part - needed[i]).find((d) => d !== 0) ?? 0;
if (difference < 0) {
  console.error(
    `Node ${process.versions.node} found, ${needed.join(".")} or newer needed: run "npm ci" on Linux x64 or arm64, or install Node 26.`,
  );
  process.exit(1);
}

/** These files take longest. They start first, so that none of them is still running alone at the end. */
const slow =
  /^(operator\/clusters\/(?!.*decide\/).*|test\/sim\/.*|node\/tools\/archive\/commands.*|node\/storage\/lmdb\/(engine|build-generation).*)$/;
/** A file that measures or modifies its process runs in a separate process. */
const needsOwnProcess = /process\.(memoryUsage|env)|setFlagsFromString/;

/**
 * Splits the files into batches of neighbors. The files of a batch run sequentially in one process, because they load
 * and optimize the same modules, which costs more than most tests. The batches do not depend on the number of cores.
 */
function batchesOf(files) {
  const alone = files.filter((file) => needsOwnProcess.test(fs.readFileSync(join(root, file), "utf8")));
  const shared = files.filter((file) => !alone.includes(file));
  const sizeOf = (first) => (first.startsWith(scenarios) ? 2 : slow.test(first) ? 6 : 16);
  const batches = [];
  while (shared.length > 0) batches.push(shared.splice(0, sizeOf(shared[0])));
  return [...batches, ...alone.map((file) => [file])];
}

/** Writes a module that runs each file as a suite, and returns its path. */
function writeBatch(path, files) {
  const suites = files.map(
    (file) =>
      `await describe(${JSON.stringify(file)}, () => import(${JSON.stringify(pathToFileURL(join(root, file)))}).then(() => flush()));`,
  );
  const lines = [
    // Node would write the compile cache only at the end, too late for the other processes.
    'import { flushCompileCache as flush } from "node:module";',
    'import { describe } from "node:test";',
    'const failEarlyExit = () => { process.exitCode = 1; console.error("exited before the last test"); };',
    'process.on("exit", failEarlyExit);',
    ...suites,
    'process.off("exit", failEarlyExit);',
  ];
  fs.writeFileSync(path, lines.join("\n"));
  return path;
}

const scenarios = "operator/clusters/scenarios/";
const wanted = process.argv.slice(2);
const files = fs
  .globSync(
    [
      "node/**/*.test.ts",
      "operator/**/*.test.ts",
      "test/*.test.ts",
      "test/{sim,chaos,damage,soak}/**/*.test.ts",
    ],
    { cwd: root },
  )
  .filter((file) =>
    wanted.length === 0 ? !file.startsWith(scenarios) : wanted.some((part) => file.includes(part)),
  )
  .sort()
  .sort((a, b) => Number(slow.test(b)) - Number(slow.test(a)));
if (files.length === 0) {
  console.error(`no test file matches ${wanted.join(" ")}`);
  process.exit(1);
}
// Each batch is a process, and each store has a thread. Without the cache, all of them strip and compile their modules.
process.env.NODE_COMPILE_CACHE ??= `${root}node_modules/.cache/etcdlike`;
process.chdir(root);
const dir = fs.mkdtempSync(join(tmpdir(), "etcdlike-batches-"));
process.on("exit", () => fs.rmSync(dir, { recursive: true }));
const batches = batchesOf(files).map((batch, i) =>
  writeBatch(join(dir, `${String(i).padStart(3, "0")}-from-${batch[0].replaceAll("/", "-")}.mjs`), batch),
);
// One more process than cores, because some tests wait for the disk or for a timer.
run({ files: batches, concurrency: availableParallelism() + 1 })
  .on("test:fail", () => {
    process.exitCode = 1;
  })
  .compose(spec)
  .pipe(process.stdout);
