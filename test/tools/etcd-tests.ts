// etcd's own test programs (the Go module go.etcd.io/etcd/tests/v3), built to run with our member in the place of etcd.
// They stand in one tree of sources, kept with the other tools by what decides its bytes; each program is built once
// somebody asks for it. The files of `go/etcd-tests` are added to it: they let a run of the robustness suite choose a
// failpoint and lower the traffic.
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

/** The releases whose suites run: the folder with the module files, and the end of their tools' names. */
export const suiteReleases = {
  "3.6": { folder: "etcd-tests", suffix: "" },
  "3.7": { folder: "etcd-3.7-tests", suffix: "-3.7" },
} as const;

export type SuiteRelease = keyof typeof suiteReleases;

const testsModule = "go.etcd.io/etcd/tests/v3";

/** Has the sample of a configuration file that a test reads; the newest version of this module that is published. */
const rootModule = "go.etcd.io/etcd/v3@v3.6.8";
const sampleFile = "etcd.conf.yml.sample";

/** Changes of the suites' sources: `added` goes behind the line `after`. */
const additions = [
  // The suite's proxy between members reports what goes wrong to nobody: after 16 refused connections it waits for ever and
  // carries nothing more, which a member that starts slowly gets it to. So somebody has to listen.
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
] as const;

/**
 * A setting for tests that lose a member's answers until the member has fallen behind. etcd waits for ever on a connection
 * that has gone silent, but ours sends the answers another way after 5 s.
 */
export const patientWithSilence = { ETCD_RAFT_READ_TIMEOUT: "1m" };

/** The limits of time that tests set themselves are those of a fast machine that does nothing else. */
const patience = 5;
const limits = new RegExp(
  [
    String.raw`context\.WithTimeout\((?:context\.Background|t\.Context)\(\), (?=\d+\*time\.Second|ctxTimeout)`,
    String.raw`timeout := (?=cx\.getTestTimeout\(\))`,
    String.raw`time\.After\((?=\d\d \* time\.Second)`,
    // An event may be that late while ten clients read everything; a client has that long to find a member again.
    String.raw`maxWatchDelay: +(?=\d+ \* time\.Millisecond)`,
    String.raw`time\.Sleep\((?=3 \* time\.Second\)\n\tstopc )`,
  ].join("|"),
  "g",
);
const limitsMin = 80;

/** Returns the program of a suite. It finds certificates and the like from its working directory, which is its folder. */
export async function buildEtcdSuite(suite: EtcdSuite, release: SuiteRelease = "3.6"): Promise<string> {
  const source = join(import.meta.dirname, "go", suiteReleases[release].folder);
  const files = globSync("**/*.*", { cwd: source }).sort();
  const hash = createHash("sha256")
    .update(JSON.stringify(additions))
    .update(rootModule)
    .update(`${patience}${limits}`);
  for (const file of files) hash.update(file).update(readFileSync(join(source, file)));
  const tree = join(toolCache, `etcd-tests-${hash.digest("hex").slice(0, 16)}`);
  const program = join(tree, "tests", suite, `${suite}.test`);
  await exclusively("etcd-tests", async () => {
    if (!existsSync(tree)) {
      const folder = mkdtempSync(join(toolCache, ".building-etcd-tests-"));
      try {
        layOut(folder, source);
        renameSync(folder, tree);
      } finally {
        rmSync(folder, { recursive: true, force: true });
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

function layOut(folder: string, source: string): void {
  for (const file of ["go.mod", "go.sum"]) cpSync(join(source, file), join(folder, file));
  const version = /v3 (v\S+)/.exec(readFileSync(join(source, "go.mod"), "utf8"))?.[1];
  const tests = join(folder, "tests");
  copyModule(folder, `${testsModule}@${version}`, tests);
  cpSync(join(downloadModule(folder, rootModule), sampleFile), join(folder, sampleFile));
  for (const part of globSync("{failpoint,scenarios}", { cwd: source })) {
    cpSync(join(source, part), join(tests, "robustness", part), { recursive: true });
  }
  for (const { file, after, added } of additions) {
    const text = readFileSync(join(tests, file), "utf8");
    assert(text.includes(after), "a file of the suites lacks the line that is added to", { file });
    writeFileSync(join(tests, file), text.replace(after, `${after}${added}`));
  }
  extendLimits(tests);
}

function extendLimits(tests: string): void {
  let count = 0;
  for (const file of globSync("{common,e2e}/*_test.go", { cwd: tests })) {
    const text = readFileSync(join(tests, file), "utf8");
    count += text.match(limits)?.length ?? 0;
    writeFileSync(join(tests, file), text.replace(limits, `$&${patience}*`));
  }
  assert(count >= limitsMin, "tests limit their time as they did", { count, limitsMin });
}

/**
 * Fills a folder with the programs that the suites start: etcd's clients, and our member as `etcd`. The gateway and the
 * proxy, which are no members, are those of etcd.
 */
export async function layOutPrograms(folder: string, release: SuiteRelease = "3.6"): Promise<void> {
  const pathOf = (tool: string) => toolPath(tool + suiteReleases[release].suffix);
  cpSync(await pathOf("etcdutl"), join(folder, "etcdutl"));
  // Where a test names no limit of its own, a request may take longer than the 5 s of etcdctl.
  const limit = `--command-timeout=${patience * 5}s`;
  writeProgram(join(folder, "etcdctl"), [
    `case "$*" in *--command-timeout*) exec "${await pathOf("etcdctl")}" "$@" ;; esac`,
    `exec "${await pathOf("etcdctl")}" ${limit} "$@"`,
  ]);
  const version = release === "3.6" ? "" : `env ETCD_COMPATIBLE_VERSION=${release} `;
  const member = version + (await commandOf({ kind: "etcdlike" })).map((word) => `"${word}"`).join(" ");
  // The robustness suite asks for the version some twenty times before each case.
  writeFileSync(join(folder, "version"), execFileSync("sh", ["-c", `${member} --version`]));
  writeProgram(join(folder, "etcd"), [
    `case "$1" in gateway | grpc-proxy) exec "${await pathOf("etcd")}" "$@" ;; esac`,
    `[ "$*" = --version ] && exec cat "${join(folder, "version")}"`,
    `exec ${member} "$@"`,
  ]);
}

function writeProgram(path: string, lines: readonly string[]): void {
  writeFileSync(path, ["#!/bin/sh", ...lines, ""].join("\n"), { mode: 0o755 });
}
