// Builds etcd's test programs (the Go module go.etcd.io/etcd/tests/v3) to run with our member in place of etcd. They
// share one source tree in the tool cache, keyed by a hash of its inputs, and each program is built on first use. The
// files of `go/etcd-tests` are added to the tree: they let a run of the robustness suite choose a failpoint and lower
// the traffic.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  cpSync,
  existsSync,
  globSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { assert } from "../../node/lib/assert.ts";
import { copyModule, downloadModule, go } from "./go-modules.ts";
import { exclusively, toolCache } from "./lock.ts";
import { commandOf } from "./member.ts";
import { toolPath } from "./toolchain.ts";

export type EtcdSuite = "common" | "e2e" | "robustness";

/** The etcd releases whose suites run, each with the directory of its module files and the suffix of its tools' names. */
export const suiteReleases = {
  "3.6": { directory: "etcd-tests", suffix: "" },
  "3.7": { directory: "etcd-3.7-tests", suffix: "-3.7" },
} as const;

export type SuiteRelease = keyof typeof suiteReleases;

const testsModule = "go.etcd.io/etcd/tests/v3";

/** This module has the sample configuration file that a test reads. The version is the newest one published. */
const rootModule = "go.etcd.io/etcd/v3@v3.6.8";
const sampleFile = "etcd.conf.yml.sample";

/** Patches to the suites' sources: `added` is inserted after the line `after`. */
const additions = [
  // Nothing reads the error channel of the suite's peer proxy. After 16 refused connections, which a slowly starting
  // member causes, the proxy blocks forever and forwards nothing. This patch drains the channel.
  {
    file: "framework/e2e/etcd_process.go",
    after: "ep.proxy = proxy.NewServer(*ep.cfg.Proxy)\n",
    added: `go func(p proxy.Server) {
  for {
    select {
    case <-p.Error():
    case <-p.Done():
      return
    }
  }
}(ep.proxy)
`,
  },
  // The suite cuts a follower off for just enough entries to need a snapshot, if the leader compacts its log at once.
  // etcdlike compacts it after a flush and a snapshot, while more entries arrive. This patch lengthens the partition.
  {
    file: "robustness/failpoint/network.go",
    after: "minEntriesToGuarantee := entriesToGuaranteeSnapshot(*clus.Cfg)\n",
    added: "minEntriesToGuarantee *= 3\n",
  },
  // A blackhole drops only the connections that others open to a member. Until its peers have opened their two streams
  // each, the member sends on its own connections, and would never fall behind. This patch waits for the streams.
  { file: "robustness/failpoint/network.go", after: "import (\n", added: '"strings"\n' },
  {
    file: "robustness/failpoint/network.go",
    after: "shouldWaitTillSnapshot bool) error {\n",
    added: `opening, cancel := context.WithTimeout(ctx, time.Minute)
defer cancel()
for streams := map[string]bool{}; len(streams) < 2*(len(clus.Procs)-1); time.Sleep(20 * time.Millisecond) {
  if opening.Err() != nil {
    t.Logf("the peers have opened only these streams: %v", streams)
    return opening.Err()
  }
  for _, line := range member.Logs().Lines() {
    if head, fields, ok := strings.Cut(line, "stream-writer-type"); ok && strings.Contains(head, "established") {
      streams[fields] = true
    }
  }
}
`,
  },
] as const;

/**
 * Environment for tests that drop a member's responses until the member has fallen behind. etcd waits forever on a
 * silent connection, but etcdlike by default sends the responses another way after 5 s.
 */
export const longPeerReadTimeout = { ETCD_RAFT_READ_TIMEOUT: "1m" };

/** The tests' timeouts assume a fast, idle machine, so they are multiplied by this factor. */
const timeoutFactor = 5;
const timeoutPattern = new RegExp(
  [
    String.raw`context\.WithTimeout\((?:context\.Background|t\.Context)\(\), (?=\d+\*time\.Second|ctxTimeout)`,
    String.raw`timeout := (?=cx\.getTestTimeout\(\))`,
    String.raw`time\.After\((?=\d\d \* time\.Second)`,
    // The allowed watch delay while 10 clients read all keys, and the time that a client gets to reconnect to a member.
    String.raw`maxWatchDelay: +(?=\d+ \* time\.Millisecond)`,
    String.raw`time\.Sleep\((?=3 \* time\.Second\)\n\tstopc )`,
  ].join("|"),
  "g",
);
const limitsMin = 80;

/** Returns the path of a suite's test program. Run it in its directory, because it finds its fixtures by relative paths. */
export async function buildEtcdSuite(suite: EtcdSuite, release: SuiteRelease = "3.6"): Promise<string> {
  const source = join(import.meta.dirname, "go", suiteReleases[release].directory);
  const files = globSync("**/*.*", { cwd: source }).sort();
  const hash = createHash("sha256")
    .update(JSON.stringify(additions))
    .update(rootModule)
    .update(`${timeoutFactor}${timeoutPattern}`);
  for (const file of files) hash.update(file).update(readFileSync(join(source, file)));
  const tree = join(toolCache, `etcd-tests-${hash.digest("hex").slice(0, 16)}`);
  const program = join(tree, "tests", suite, `${suite}.test`);
  await exclusively("etcd-tests", async () => {
    if (!existsSync(tree)) {
      const directory = mkdtempSync(join(toolCache, ".building-etcd-tests-"));
      try {
        prepareSources(directory, source);
        renameSync(directory, tree);
      } finally {
        rmSync(directory, { recursive: true, force: true });
      }
    }
    if (existsSync(program)) return;
    const unfinished = `${program}.unfinished`;
    const flags = ["-vet=off", "-trimpath", "-tags", "e2e"];
    go(tree, ["test", "-c", ...flags, "-o", unfinished, `${testsModule}/${suite}`]);
    renameSync(unfinished, program);
  });
  return program;
}

function prepareSources(directory: string, source: string): void {
  for (const file of ["go.mod", "go.sum"]) cpSync(join(source, file), join(directory, file));
  const version = /v3 (v\S+)/.exec(readFileSync(join(source, "go.mod"), "utf8"))?.[1];
  const tests = join(directory, "tests");
  copyModule(directory, `${testsModule}@${version}`, tests);
  cpSync(join(downloadModule(directory, rootModule), sampleFile), join(directory, sampleFile));
  for (const part of globSync("{failpoint,scenarios}", { cwd: source })) {
    cpSync(join(source, part), join(tests, "robustness", part), { recursive: true });
  }
  for (const { file, after, added } of additions) {
    const text = readFileSync(join(tests, file), "utf8");
    assert(text.includes(after), "a suite file lacks the line that the patch follows", { file });
    writeFileSync(join(tests, file), text.replace(after, `${after}${added}`));
  }
  extendTimeouts(tests);
}

function extendTimeouts(tests: string): void {
  let count = 0;
  for (const file of globSync("{common,e2e}/*_test.go", { cwd: tests })) {
    const text = readFileSync(join(tests, file), "utf8");
    count += text.match(timeoutPattern)?.length ?? 0;
    writeFileSync(join(tests, file), text.replace(timeoutPattern, `$&${timeoutFactor}*`));
  }
  assert(count >= limitsMin, "the timeout pattern still matches the suites' sources", { count, limitsMin });
}

/**
 * Fills a directory with the programs that the suites start: etcd's clients, and our member as `etcd`. The subcommands
 * `gateway` and `grpc-proxy` run the real etcd.
 */
export async function installPrograms(directory: string, release: SuiteRelease = "3.6"): Promise<void> {
  const pathOf = (tool: string) => toolPath(tool + suiteReleases[release].suffix);
  cpSync(await pathOf("etcdutl"), join(directory, "etcdutl"));
  // If a test sets no timeout, allow more than etcdctl's default of 5 s.
  const limit = `--command-timeout=${timeoutFactor * 5}s`;
  writeProgram(join(directory, "etcdctl"), [
    `case "$*" in *--command-timeout*) exec "${await pathOf("etcdctl")}" "$@" ;; esac`,
    `exec "${await pathOf("etcdctl")}" ${limit} "$@"`,
  ]);
  const version = release === "3.6" ? "" : `env ETCD_COMPATIBLE_VERSION=${release} `;
  const member = version + (await commandOf({ kind: "etcdlike" })).map((word) => `"${word}"`).join(" ");
  // Cache the output, because the robustness suite runs `--version` about 20 times before each case.
  writeFileSync(join(directory, "version"), execFileSync("sh", ["-c", `${member} --version`]));
  writeProgram(join(directory, "etcd"), [
    `case "$1" in gateway | grpc-proxy) exec "${await pathOf("etcd")}" "$@" ;; esac`,
    `[ "$*" = --version ] && exec cat "${join(directory, "version")}"`,
    `exec ${member} "$@"`,
  ]);
}

/** The variable with the nice value for the programs of `installPrograms`. etcd's tests pass on only a few prefixes. */
export const niceVariable = "EXPECT_NICE";

function writeProgram(path: string, lines: readonly string[]): void {
  // etcd's tests start each program in a new session. With autogroup scheduling, Linux shares the CPU between sessions
  // and ignores a process's nice value there, so the session needs the value too.
  const priority = `[ -z "$${niceVariable}" ] || echo "$${niceVariable}" 2>/dev/null >/proc/self/autogroup`;
  writeFileSync(path, ["#!/bin/sh", priority, ...lines, ""].join("\n"), { mode: 0o755 });
}
