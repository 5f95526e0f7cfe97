// The lifecycle of a member that the package's `startMember` starts. test/install runs it from the installed package.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { pathToFileURL } from "node:url";
import type * as Exports from "../../node/index.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { freePort, scratchDir } from "../../node/lib/testing/scratch.ts";
import { etcdctl } from "../tools/etcdctl.ts";
import { binPath, logLines, Running } from "./support/command.ts";

const bundled = new URL("index.js", pathToFileURL(binPath)).href;
const { startMember }: typeof Exports = await import(bundled);

test("members run side by side, and their temporary directories are deleted", async () => {
  const log: string[] = [];
  const hasDataDir = () =>
    existsSync(String(logLines(log.join("\n")).find((line) => line["data-dir"])?.["data-dir"]));
  {
    await using one = await startMember({ onLog: (line) => log.push(line) });
    await using other = await startMember({ flags: ["--name=other", "--log-level=error"] });
    await etcdctl(one.endpoints.join(), "put", "a", "1");
    assert.equal(await etcdctl(other.endpoints.join(), "get", "a"), "");
    assert.ok(hasDataDir());
    await other.stop();
  }
  assert.match(log.at(-1) ?? "", /closed etcd server/);
  assert.ok(!hasDataDir());
});

test("a given data directory keeps its keys, and a given port is used", async (t) => {
  const [dataDir, clientPort] = [scratchDir(t), await freePort()];
  const first = await startMember({ dataDir });
  await etcdctl(first.endpoints.join(), "put", "a", "1");
  await first.stop();
  await using second = await startMember({ dataDir, clientPort });
  assert.deepEqual(second.endpoints, [`http://127.0.0.1:${clientPort}`]);
  assert.equal(await etcdctl(second.endpoints.join(), "get", "a"), "a\n1\n");
  await assert.rejects(startMember({ clientPort }), new RegExp(`:${clientPort}\\b.*already in use`));
});

test("a failed start rejects with the reason", async () => {
  for (const [options, reason] of [
    [{ flags: ["--wrong"] }, /exited with code 2: flag provided but not defined: -+wrong/],
    [{ flags: ["--election-timeout=1"] }, /exited with code 1: --election-timeout/],
    [{ flags: ["--election-timeout=1", "--log-format=console"] }, /exited with code 1: --election-timeout/],
    [{ dataDir: "/dev/null/data" }, /exited with code \d+: .*\/dev\/null/],
    [{ startTimeoutMs: 1 }, /not ready within 1 ms/],
    [{ clientPort: 0 }, /clientPort must be a whole number from 1 to 65535, not 0/],
    [{ flags: "--name=a" }, /flags must be an array of strings, not '--name=a'/],
    [{ datadir: "a" }, /unknown option "datadir"; the options are dataDir, /],
    ["data", /must be an object, not 'data'/],
  ] as const)
    await assert.rejects(startMember(options as Exports.MemberOptions), reason);
});

/** Starts a program with a member. It runs `ending` when its standard input closes. */
async function startParent(t: TestContext, ending: string) {
  const tempDir = scratchDir(t);
  const program = `const member = await (await import("${bundled}")).startMember();
    process.stdin.resume().on("end", async () => { ${ending} });
    console.log("started");`;
  // The member would reject this variable next to its flag.
  const parent = new Running([process.execPath, "-e", program], {
    env: { TMPDIR: tempDir, ETCD_DATA_DIR: "other" },
  });
  await parent.printed("started");
  assert.equal(readdirSync(tempDir).length, 1);
  const memberPid = Number(execFileSync("pgrep", ["-P", String(parent.child.pid)]));
  return { parent, memberPid, tempDir };
}

for (const [how, ending, exitCode] of [
  ["finishes without stop()", "process.exitCode = 7", 7],
  ["is killed", 'process.kill(process.pid, "SIGKILL")', null],
] as const) {
  test(`the member exits and deletes its directory when its parent ${how}`, async (t) => {
    const { parent, memberPid, tempDir } = await startParent(t, ending);
    const isRunning = () => existsSync(`/proc/${memberPid}/exe`);
    assert.ok(isRunning());
    parent.child.stdin.end();
    assert.equal((await parent.finished).code, exitCode);
    await eventually("the member exits", () => !isRunning());
    assert.deepEqual(readdirSync(tempDir), []);
  });
}

test("a member's crash leaves the parent running, and stop() reports it", async (t) => {
  const { parent, memberPid, tempDir } = await startParent(
    t,
    "await member.stop().catch((error) => console.log(error.message))",
  );
  process.kill(memberPid, "SIGKILL");
  parent.child.stdin.end();
  assert.deepEqual(await parent.finished, {
    code: 0,
    stdout: "started\netcdlike exited with SIGKILL\n",
    stderr: "",
  });
  assert.deepEqual(readdirSync(tempDir), []);
});
