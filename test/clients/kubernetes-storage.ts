// The storage tests of Kubernetes' API server (k8s.io/apiserver/pkg/storage), with our member in the place of etcd.
//
//   node test/clients/kubernetes-storage.ts [--etcd] [PART...]
//
// Runs every test whose name contains a PART (all tests by default), each in a separate process. It needs Go, and root
// for a network namespace.
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { basename, join } from "node:path";
import { buildKubernetesStorageTests } from "../tools/kubernetes-storage-tests.ts";
import { commandOf } from "../tools/member.ts";
import { diesWithParent } from "../tools/network.ts";
import { isChosen, isolate, kind, runProgram } from "./programs.ts";
import { Report } from "./report.ts";

/** After this timeout, a test aborts and prints its stack traces. Some tests start dozens of members in sequence. */
const limitMs = 600_000;
const graceMs = 10_000;
/** Most tests spend more time on timeouts than on the CPU. */
const concurrency = availableParallelism() + 1;
/** A test chooses free ports before its member listens on them, so each test gets a separate network namespace. */
const isolationPrefix = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$0" "$@"'];

/**
 * These tests rely on an earlier test of their package to have found out that the server supports progress requests.
 * Alone, the first one fails also with etcd, because it has no server. The second one races with that check.
 */
const predecessors: Readonly<Record<string, string>> = {
  TestWatchListIsSynchronisedWhenNoEventsFromStoreReceived: "TestInitialEventsEndBookmark",
  TestMarkConsistent: "TestCompactRevision",
};

const programs = await buildKubernetesStorageTests();
await isolate();
const scratch = mkdtempSync(join(tmpdir(), "kubernetes-storage-"));
const server = [...diesWithParent, ...(await commandOf({ kind }))].map((word) => `"${word}"`).join(" ");
writeFileSync(join(scratch, "etcd"), `#!/bin/sh\nexec ${server} "$@"\n`, { mode: 0o755 });
const env = { PATH: `${scratch}:${process.env["PATH"]}`, TMPDIR: scratch };

const report = new Report();
const queue = programs
  .flatMap((program) => {
    const listed = execFileSync(program, ["-test.list", "^Test"], { encoding: "utf8" });
    const tests = listed.match(/^Test\w+$/gm) ?? [];
    return tests.map((test) => ({ program, test, name: `${basename(program, ".test")}/${test}` }));
  })
  .filter(({ name }) => isChosen(name))
  .values();
await Promise.all(
  Array.from({ length: concurrency }, async () => {
    for (const { program, test, name } of queue) await report.run(name, () => runTest(program, test));
  }),
);
rmSync(scratch, { recursive: true, force: true });
report.end();

async function runTest(program: string, test: string) {
  const pattern = `^(${predecessors[test] ?? test}|${test})$`;
  const command = [
    ...isolationPrefix,
    program,
    "-test.v",
    "-test.run",
    pattern,
    "-test.timeout",
    `${limitMs}ms`,
  ];
  const { isSuccess, output } = await runProgram(command, { timeoutMs: limitMs + graceMs, env });
  if (isSuccess && output.includes(`--- PASS: ${test} `)) return { outcome: "passed", output } as const;
  if (isSuccess && output.includes(`--- SKIP: ${test} `)) return { outcome: "skipped", output } as const;
  // The lines about subtests that passed would hide the failure.
  return { outcome: "failed", output: output.replaceAll(/^\s*(=== |--- PASS).*\n/gm, "") } as const;
}
