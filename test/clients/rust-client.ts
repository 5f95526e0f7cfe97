// The integration tests of the Rust crate etcd-client, unchanged, against our member.
//
//   node test/clients/rust-client.ts [--etcd] [PART...]
//
// Runs every test whose name contains a PART (all tests by default), including those that the crate marks as ignored.
// The servers are set up as in the crate's Justfile. It needs Rust, and root for a network namespace, because the tests
// connect to localhost:2379.
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { TestClient } from "../conformance/client.ts";
import { succeed } from "../e2e/support/kv.ts";
import { type MemberOptions, start } from "../tools/member.ts";
import { buildRustClientTests } from "../tools/rust-client-tests.ts";
import { isChosen, isolate, kind, runProgram } from "./programs.ts";
import { Report } from "./report.ts";

const limitMs = 300_000;
const ports = { client: 2379, peer: 2380 };
/** A membership change is rejected until the peers have been connected for 5 s. */
const settleMs = 10_000;

const programs = await buildRustClientTests();
await isolate();
const tests = programs.flatMap((program) => {
  const names = execFileSync(program, ["--list"], { encoding: "utf8" }).match(/^\S+(?=: test$)/gm) ?? [];
  return names.map((test) => ({ program, test, name: `${basename(program)}/${test}` }));
});
type Test = (typeof tests)[number];

const report = new Report();
for (const test of tests.filter(({ name }) => isChosen(name))) {
  await report.run(test.name, () =>
    test.test === "test_cluster" ? runOnCluster(test) : runOnOneMember(test),
  );
}
report.end();

/** Each test gets a new member, so that a failed test cannot leave authentication enabled or an alarm active. */
async function runOnOneMember(test: Test) {
  // A small request limit makes the member split a range stream.
  const limit = test.test.startsWith("test_get_stream") ? ["--max-request-bytes=10240"] : [];
  const member = await start({ kind, ports, flags: ["--auth-token-ttl=2", ...limit] });
  const client = new TestClient(member.endpoint);
  try {
    await succeed(client, "UserAdd", { name: "root", password: "rootpwd" });
    await succeed(client, "UserGrantRole", { user: "root", role: "root" });
    return await runTest(test);
  } finally {
    client.close();
    await member.stop();
  }
}

/** The test adds a learner at http://node4:2380 to three members, waits until it can be promoted, and removes it. */
async function runOnCluster(test: Test) {
  replaceHostsFile();
  const members = await Promise.all([1, 2, 3].map((number) => start(clusterMember(number))));
  const client = new TestClient(`127.0.0.1:${ports.client}`);
  try {
    await delay(settleMs);
    let isDone = false;
    const result = runTest(test).finally(() => {
      isDone = true;
    });
    while (!isDone && (await memberCount(client)) === 3) await delay(100);
    if (!isDone) members.push(await start(clusterMember(4)));
    return await result;
  } finally {
    client.close();
    await Promise.all(members.map((member) => member.stop()));
  }
}

function clusterMember(number: number): MemberOptions {
  const urlOf = (i: number) => `http://node${i}:${ports.peer}`;
  const isJoining = number > 3;
  const cluster = (isJoining ? [1, 2, 3, 4] : [1, 2, 3]).map((i) => `node${i}=${urlOf(i)}`);
  const flags = [
    ...["--name", `node${number}`, "--initial-advertise-peer-urls", urlOf(number)],
    ...["--initial-cluster", cluster.join(","), "--initial-cluster-state", isJoining ? "existing" : "new"],
  ];
  // The test may remove the new member before the member logs that it is ready.
  return { kind, ports, host: `127.0.0.${number}`, flags, ...(isJoining ? { readyText: "{" } : {}) };
}

/** Replaces /etc/hosts, which only affects the mount namespace of this suite. */
function replaceHostsFile(): void {
  const directory = mkdtempSync(join(tmpdir(), "rust-client-"));
  const lines = ["127.0.0.1 localhost", ...[1, 2, 3, 4].map((i) => `127.0.0.${i} node${i}`), ""];
  writeFileSync(join(directory, "hosts"), lines.join("\n"));
  execFileSync("mount", ["--bind", join(directory, "hosts"), "/etc/hosts"]);
  rmSync(directory, { recursive: true });
}

async function memberCount(client: TestClient): Promise<number> {
  return ((await succeed(client, "MemberList", {}))["members"] as readonly unknown[]).length;
}

async function runTest({ program, test }: Test) {
  const command = [program, "--include-ignored", "--exact", test];
  const { isSuccess, output } = await runProgram(command, {
    timeoutMs: limitMs,
    env: { RUST_BACKTRACE: "0" },
  });
  return { outcome: isSuccess && output.includes(" 1 passed;") ? "passed" : "failed", output } as const;
}
