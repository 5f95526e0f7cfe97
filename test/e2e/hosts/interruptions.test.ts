// Every command that keeps data in scratch space is interrupted while it has some, and then killed and run again.

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { kv, small, snapshotFile } from "../../../node/tools/snapshot/testing/snapshots.ts";
import { startMember } from "../../tools/member.ts";
import { mustRun, startArchiver, stopArchiver, untilArchived } from "../archive/support.ts";
import { binPath, freeListenFlags, Running, runCommand } from "../support/command.ts";

const keyCount = 10_000;

/** Runs a command with the widest umask, and with `dir` as its temporary directory. */
function start(args: readonly string[], dir: string, prefix: readonly string[] = []): Running {
  const command = [...prefix, process.execPath, binPath, ...args];
  return new Running(["sh", "-c", 'umask 0; exec "$@"', "-", ...command], { cwd: dir, env: { TMPDIR: dir } });
}

/** Lists the files with content. One that disappears meanwhile counts as none. */
function filesIn(dir: string): readonly string[] {
  try {
    return readdirSync(dir, { recursive: true, encoding: "utf8" }).filter((name) => {
      const stat = statSync(join(dir, name), { throwIfNoEntry: false });
      return stat?.isFile() && stat.size > 0;
    });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw error;
  }
}

const scratchFilesIn = (dir: string) => filesIn(dir).filter((name) => name.includes("etcdlike-scratch-"));
const sharedIn = (dir: string) =>
  execFileSync("find", [dir, "-mindepth", "1", "!", "-type", "l", "-perm", "/077"], { encoding: "utf8" });

/** Starts a command, and suspends it while its scratch space has data. */
async function suspended(args: readonly string[], dir: string): Promise<Running> {
  const running = start(args, dir);
  const hasData = () => {
    assert.equal(running.child.exitCode, null, running.stdout + running.stderr);
    return scratchFilesIn(dir).length > 0;
  };
  await eventually("the scratch space has data", hasData, { pauseMsMax: 5 });
  running.child.kill("SIGSTOP");
  return running;
}

test("interrupted commands", async (t) => {
  const inputs = scratchDir(t);
  const [snapshot = "", live = "", stopped = "", archive = ""] = ["a.db", "live", "stopped", "archive"].map(
    (name) => join(inputs, name),
  );
  const key = Array.from({ length: keyCount }, (_, i) => kv(`key/${i}`, "secret".repeat(300), i + 2));
  writeFileSync(snapshot, snapshotFile({ ...small, key }), { mode: 0o600 });
  for (const dataDir of [live, stopped])
    await mustRun(["snapshot", "restore", snapshot, `--data-dir=${dataDir}`]);
  const endpoints = `--endpoints=${(await startMember(t, { kind: "etcdlike", dataDir: live })).clientUrl}`;
  const archiver = startArchiver(t, [archive, endpoints]);
  await untilArchived([archive], keyCount + 1);
  await stopArchiver(archiver);
  assert.equal(sharedIn(inputs), "");

  const member = ["--name=m", "--initial-advertise-peer-urls=http://localhost:2380"];
  const verify = ["snapshot", "verify", snapshot, "--scratch-dir=scratch"];
  const commands = {
    "snapshot verify": verify,
    "snapshot upload": ["snapshot", "upload", "backups/out.db", endpoints],
    "snapshot fetch": ["snapshot", "fetch", snapshot, "--out=out.db"],
    "snapshot fetch --unpack": ["snapshot", "fetch", snapshot, "--out=out.db", "--unpack"],
    "snapshot restore": ["snapshot", "restore", snapshot, "--data-dir=out"],
    "snapshot bootstrap": ["snapshot", "bootstrap", snapshot, "--data-dir=out", ...member],
    "snapshot salvage --data-dir": ["snapshot", "salvage", stopped, "--data-dir=out", ...member],
    "snapshot salvage --snapshot-file": ["snapshot", "salvage", stopped, "--snapshot-file=out.db"],
    "export-datadir": ["export-datadir", `--data-dir=${stopped}`, "--out=out"],
    "archive restore --data-dir": ["archive", "restore", archive, "--data-dir=out"],
    "archive restore --out": ["archive", "restore", archive, "--out=out.db"],
    "archive rehearse": ["archive", "rehearse", archive],
    undo: [
      "undo",
      "--prefix=key/",
      `--snapshot=${snapshot}`,
      "--dry-run",
      "--allow-other-cluster",
      endpoints,
    ],
  };
  for (const [name, args] of Object.entries(commands)) {
    await t.test(
      `${name} leaves no data after a signal, and its next run cleans up after a kill`,
      async (t) => {
        const dir = scratchDir(t);
        for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGKILL"] as const) {
          const running = await suspended(args, dir);
          assert.equal(sharedIn(dir), "");
          running.child.kill(signal);
          running.child.kill("SIGCONT");
          assert.notEqual((await running.finished).code, 0, signal);
          if (signal !== "SIGKILL") assert.deepEqual(filesIn(dir), [], signal);
        }
        assert.notDeepEqual(scratchFilesIn(dir), []);
        const { code, stdout, stderr } = await start(args, dir).finished;
        assert.equal(code, 0, stdout + stderr);
        assert.equal(sharedIn(dir), "");
        const leftovers = readdirSync(dir, { recursive: true, encoding: "utf8" });
        assert.deepEqual(
          leftovers.filter((one) => /etcdlike-scratch-|member\.\w+ing/.test(one)),
          [],
        );
      },
    );
  }

  await t.test("a member does not start empty after an interrupted restore", async (t) => {
    const dir = scratchDir(t);
    const running = await suspended(commands["snapshot restore"], dir);
    const second = await start(commands["snapshot restore"], dir).finished;
    assert.match(second.stderr, /another restore is writing/);
    running.child.kill("SIGTERM");
    running.child.kill("SIGCONT");
    await running.finished;
    const { stderr } = await runCommand([`--data-dir=${join(dir, "out")}`, ...(await freeListenFlags())]);
    assert.match(stderr, /a restore did not finish/);
  });

  const skip = process.getuid?.() !== 0 && "needs root";
  await t.test(
    "a command in another PID namespace keeps the files of a suspended one",
    { skip },
    async (t) => {
      const dir = scratchDir(t);
      const running = await suspended(verify, dir);
      const other = await start(verify, dir, ["unshare", "--pid", "--fork", "--mount-proc"]).finished;
      assert.equal(other.code, 0, other.stderr);
      running.child.kill("SIGCONT");
      assert.match((await running.finished).stdout, /"isSound":true/);
    },
  );

  await t.test("another user of the group reads backups only with --group-readable", { skip }, async (t) => {
    const dir = scratchDir(t);
    execFileSync("sh", ["-c", "chgrp 4321 . && chmod 2770 ."], { cwd: dir });
    const read = (path: string) =>
      spawnSync("head", ["-c1", path], { cwd: dir, uid: 1234, gid: 4321 }).status;
    await mustRun(["snapshot", "upload", join(dir, "private/a.db"), endpoints]);
    await mustRun(["snapshot", "upload", join(dir, "shared/a.db"), endpoints, "--group-readable"]);
    assert.deepEqual(["private/a.db", "shared/a.db", "shared/a.db.manifest.json"].map(read), [1, 0, 0]);
  });
});
