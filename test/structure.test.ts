// Enforces the architecture: which directory may import which, that there are no import cycles, and which APIs the
// deterministic core must not use.

import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { dirname, join, normalize, relative } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { core, mayImport } from "./tools/layers.ts";

const root = fileURLToPath(new URL("..", import.meta.url));

/** Files that declare a port interface. Adapters may import them from any layer. */
const ports: readonly string[] = [
  "node/tools/archive/format/format.ts",
  "node/tools/command.ts",
  "node/tools/connection.ts",
  "node/tools/console/calls.ts",
  "node/core/replica/log-store.ts",
  "node/api/snapshot-port.ts",
  "node/network/grpc/metrics.ts",
  "node/network/http/status-port.ts",
  "node/network/peer/port.ts",
];

/** Synchronous and deterministic directories. Simulators and table tests run them from only a seed or an observation. */
const deterministic: readonly string[] = [
  ...core,
  "operator/api",
  "operator/model",
  "operator/clusters/base",
  "operator/clusters/*/decide",
  "operator/clusters/decide",
  "operator/snapshots/decide",
];
/** A code generator that writes files from the declarations in `operator/api`. */
const exempt = "operator/api/generate.ts";

const banned: readonly { readonly what: string; readonly pattern: RegExp }[] = [
  { what: "a clock", pattern: /\bDate\.now\b|\bnew Date\b|\bperformance\.now\b|\bhrtime\b/ },
  { what: "randomness", pattern: /\bMath\.random\b|\brandomBytes\b|\bgetRandomValues\b/ },
  { what: "a promise", pattern: /\bPromise\b|\basync\s+(?:function\b|\(|\*|#?[\w$]+\s*(?:\(|=>))|\bawait\s/ },
  {
    what: "a timer",
    pattern: /\bsetTimeout\b|\bsetInterval\b|\bsetImmediate\b|\bqueueMicrotask\b|\bnextTick\b/,
  },
  { what: "the process", pattern: /\bprocess\./ },
  { what: "I/O", pattern: /from "node:|import\("node:|\brequire\(/ },
];

interface SourceFile {
  readonly path: string;
  /** The file's row in `mayImport`. */
  readonly dir: string;
  readonly text: string;
  /** The project files that it imports, as paths from the root. */
  readonly targets: readonly string[];
}

function dirOf(path: string): string {
  // Each subject keeps its pure decisions in a folder of this name. Together they form one layer.
  if (/^operator\/clusters\/\w+\/decide\//.test(path)) return "operator/clusters/*/decide";
  for (let dir = dirname(path); dir !== "."; dir = dirname(dir)) {
    if (dir in mayImport || dir === "proto") return dir;
  }
  return assert.fail(`${path} has no row in the table of allowed imports`);
}

function read(path: string): SourceFile {
  const text = readFileSync(join(root, path), "utf8");
  const targets = [...text.matchAll(/(?:from|import\()\s*"(\.[^"]+)"/g)].map((match) =>
    relative(root, normalize(join(root, dirname(path), match[1] as string))),
  );
  return { path, dir: dirOf(path), text, targets };
}

const sources = globSync("{node,operator}/**/*.{ts,tsx}", { cwd: root })
  .filter((path) => !path.endsWith(".test.ts") && !path.includes("/testing/"))
  .sort()
  .map(read);

/** Strips comments, which may mention clocks and promises although the core's code may not use them. */
function withoutComments(text: string): string {
  return text.replace(/\/\*[\s\S]*?\*\//g, "").replace(/(^|[^:"'`])\/\/.*$/gm, "$1");
}

test("the import tables name only existing directories and files", () => {
  const dirs = new Set(sources.map(({ dir }) => dir));
  const unused = Object.keys(mayImport).filter((dir) => !dirs.has(dir));
  assert.deepEqual(unused, []);
  const files = new Set(sources.map(({ path }) => path));
  assert.deepEqual(
    [...ports, exempt].filter((path) => !files.has(path)),
    [],
  );
});

test("every directory imports only from lower layers", () => {
  const wrong: string[] = [];
  for (const { path, dir, targets } of sources) {
    const allowed = mayImport[dir] as readonly string[];
    for (const target of targets) {
      const below = dirOf(target);
      // These files are the lowest layer of the operator.
      if (
        [
          "node/common/lib.ts",
          "node/common/lineage.ts",
          "node/common/timelines.ts",
          "node/common/start-revision.ts",
        ].includes(target) &&
        dir.startsWith("operator")
      )
        continue;
      if (below === dir || allowed.includes(below) || ports.includes(target)) continue;
      wrong.push(`${path} imports ${target}`);
    }
  }
  assert.deepEqual(wrong, []);
});

/** Returns these files and everything that they import transitively. */
function reachedFrom(paths: readonly string[]): readonly string[] {
  const targetsOf = new Map(sources.map(({ path, targets }) => [path, targets]));
  const reached = new Set(paths);
  for (const path of reached) for (const target of targetsOf.get(path) ?? []) reached.add(target);
  return [...reached];
}

test("a member imports nothing from tools/, and main.ts imports only the command list, lazily", () => {
  const main = read("node/main.ts");
  const isTool = (path: string) => path.startsWith("node/tools/");
  assert.deepEqual(main.targets.filter(isTool), ["node/tools/commands.ts"]);
  const others = main.targets.filter((path) => !isTool(path));
  assert.match(main.text, /await import\("\.\/tools\/commands\.ts"\)/);
  assert.deepEqual(reachedFrom(others).filter(isTool), []);
});

test("only the users with a share of libuv's pool make asynchronous file or zlib calls in a member", () => {
  const asynchronous =
    /^(?:open|close|read|write|fdatasync|fsync|stat|unlink|rm|rmdir|rename|gzip|gunzip|promises|(?:read|write)File|create\w+)$/;
  const users = reachedFrom(["node/member/start-member.ts", "node/observe/rotating-file.ts"]).filter(
    (path) => {
      if (!path.startsWith("node/")) return false;
      const imports = [
        ...read(path).text.matchAll(/^import (?!type )([^;]*) from "node:(fs|fs\/promises|zlib)";/gm),
      ];
      return imports.some(
        ([, names = "", module]) =>
          module === "fs/promises" ||
          !names.startsWith("{") ||
          names.split(/\W+/).some((name) => asynchronous.test(name)),
      );
    },
  );
  assert.deepEqual(users.sort(), [
    "node/datadir/load/revision-load.ts",
    "node/lib/thread-pool.ts",
    "node/observe/rotating-file.ts",
    "node/storage/async-disk.ts",
    "node/storage/lmdb/async-unlink-disk.ts",
    "node/storage/lmdb/pages/read-ahead.ts",
    "node/storage/snapshots/store-file.ts",
  ]);
});

test("the operator imports only common/ from node/, and no member code transitively", () => {
  const direct = sources.filter(({ path }) => path.startsWith("operator/")).flatMap(({ targets }) => targets);
  assert.deepEqual(
    direct.filter((path) => /^node\/(?!common\/)/.test(path)),
    [],
  );
  assert.deepEqual(
    reachedFrom(direct).filter((path) => /^node\/(?!common\/|lib\/)/.test(path)),
    [],
  );
});

test("only the common client and the trace exporter use the gRPC library", () => {
  const dirs = sources.filter(({ text }) => text.includes('"@grpc/grpc-js"')).map(({ dir }) => dir);
  assert.deepEqual([...new Set(dirs)], ["node/common/etcd-client", "node/observe"]);
});

test("every package that the product imports is declared, and the npm package depends only on native addons", () => {
  const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const installed = { ...manifest.dependencies, ...manifest.optionalDependencies };
  assert.deepEqual(
    Object.keys(installed).filter((name) => !/^(@lmdb\/|@koromix\/|@node-rs\/)/.test(name)),
    [],
  );
  const declared = { ...installed, ...manifest.devDependencies };
  const pattern =
    /(?:^import |^(?:import|export|\}).* from |\bimport(?:\.meta\.resolve)?\()"((?:@[\w-]+\/)?[\w-]+)["/]/gm;
  const imported = new Set(
    sources.flatMap(({ text }) => [...text.matchAll(pattern)].map(([, name = ""]) => name)),
  );
  assert.ok(imported.has("fastify") && imported.has("preact"));
  assert.deepEqual(
    [...imported].filter((name) => !(name in declared)),
    [],
  );
});

test("in the member, a method named step belongs to a job, unless it is Raft's", () => {
  const isOwn = (path: string) => /^node\/(api|core\/(?!raft\/)|member|lib\/job)/.test(path);
  const methods = sources
    .filter(({ path }) => isOwn(path))
    .flatMap(({ path, text }) =>
      [...text.matchAll(/^ {2}step(\(.*)/gm)].map(([, rest]) => `${path}: ${rest}`),
    );
  assert.ok(methods.length > 10);
  assert.deepEqual(
    methods.filter((method) => !/: \((.*: SliceLimits)?\): boolean( \{|;)$/.test(method)),
    [],
  );
});

test("the table of allowed imports has no cycle", () => {
  assert.deepEqual(findCycle(new Map(Object.entries(mayImport))), undefined);
});

test("there are no import cycles between files", () => {
  assert.deepEqual(findCycle(new Map(sources.map(({ path, targets }) => [path, targets]))), undefined);
});

test("worker threads and child processes use entry points that the build can find", () => {
  const wrong = sources.filter(({ text }) =>
    /new Worker\(new URL|import\.meta\.main|"\.\/[\w-]+\.js"/.test(text),
  );
  assert.deepEqual(
    wrong.map(({ path }) => path),
    [],
  );
});

test("node/ imports only types from node:http and node:https, except in code that a member does not load", () => {
  const wrong = sources.filter(({ text }) => /^import (?!type ).*"node:https?"/m.test(text));
  assert.deepEqual(
    wrong.map(({ path }) => path).filter((path) => /^node\/(?!local\/|common\/kube\/)/.test(path)),
    [],
  );
});

test("the cycle detector finds a cycle", () => {
  const cycle = new Map([
    ["a", ["b"]],
    ["b", ["c"]],
    ["c", ["b"]],
  ]);
  assert.deepEqual(findCycle(cycle), ["b", "c", "b"]);
});

/** Returns the first cycle in the graph, as a path from a node back to itself. */
function findCycle(edges: ReadonlyMap<string, readonly string[]>): string[] | undefined {
  const done = new Set<string>();
  const trail: string[] = [];
  const visit = (name: string): string[] | undefined => {
    const at = trail.indexOf(name);
    if (at >= 0) return [...trail.slice(at), name];
    if (done.has(name)) return undefined;
    trail.push(name);
    for (const next of edges.get(name) ?? []) {
      const found = next === name ? undefined : visit(next);
      if (found) return found;
    }
    trail.pop();
    done.add(name);
    return undefined;
  };
  for (const name of edges.keys()) {
    const found = visit(name);
    if (found) return found;
  }
  return undefined;
}

test("the core and the operator's decisions use no clock, randomness, promise, timer or I/O", () => {
  const wrong: string[] = [];
  for (const { path, dir, text } of sources) {
    if (!deterministic.includes(dir) || path === exempt) continue;
    const code = withoutComments(text);
    for (const { what, pattern } of banned) {
      const match = pattern.exec(code);
      if (match) wrong.push(`${path} uses ${what}: ${match[0]}`);
    }
  }
  assert.deepEqual(wrong, []);
});

test("the banned patterns match code but not comments", () => {
  const planted = "const t = Date.now(); // fine";
  assert.ok(banned.some(({ pattern }) => pattern.test(withoutComments(planted))));
  assert.ok(
    !banned.some(({ pattern }) => pattern.test(withoutComments("// Date.now is banned\nconst x = 1;"))),
  );
});

test("a file has at most 500 lines, or says in its header why it is long", () => {
  const all = globSync("{node,operator,test}/**/*.{ts,tsx,mjs}", { cwd: root });
  const wrong = all.filter((path) => {
    const text = readFileSync(join(root, path), "utf8");
    const header = /^(\/\/.*\n)*/.exec(text)?.[0] ?? "";
    return text.split("\n").length > 501 && !header.includes("\n// Long: ");
  });
  assert.deepEqual(wrong, []);
});

test("a function of the operator has at most 70 lines", () => {
  const declaration = /^(?:export )?(?:async )?function\*? (\w+).*?^\}$/gms;
  const functions = sources
    .filter(({ path }) => path.startsWith("operator/"))
    .flatMap(({ path, text }) =>
      [...text.matchAll(declaration)].map(([body, name]) => ({ path, name, lines: body.split("\n").length })),
    );
  assert.ok(functions.some(({ name }) => name === "runOperator"));
  assert.deepEqual(
    functions.filter(({ lines }) => lines > 70),
    [],
  );
});
