// Members under a limit on threads, and members whose program files change while they run. Needs root, for cgroups.

import assert from "node:assert/strict";
import fs from "node:fs";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { buildVersion } from "../../../node/lib/version.ts";
import { cgroupPrefix, createCgroup } from "../../tools/cgroup.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { type Member, startMember } from "../../tools/member.ts";
import { binPath, checkout, freeListenFlags, Running } from "../support/command.ts";

function limitTasks(t: TestContext, tasksMax: number) {
  const directory = createCgroup("pids");
  const set = (count: number | "max") => fs.writeFileSync(join(directory, "pids.max"), `${count}`);
  set(tasksMax);
  // The hooks of the members run later, and a cgroup with processes cannot be removed.
  t.after(() => void process.once("exit", () => fs.rmdirSync(directory)));
  return { set, prefix: cgroupPrefix(directory) as [string, ...string[]] };
}

const threadsOf = (pid: number | undefined) => fs.readdirSync(`/proc/${pid}/task`).length;
const saveSnapshot = (t: TestContext, member: Member) =>
  etcdctl(member, "snapshot", "save", join(scratchDir(t), "snapshot.db"));

async function useThreads(t: TestContext, member: Member): Promise<void> {
  await etcdctl(member, "put", "a", "1");
  await etcdctl(member, "user", "add", "someone:secret");
  await saveSnapshot(t, member);
  await etcdctl(member, "defrag");
  assert.equal(await etcdctl(member, "get", "a"), "a\n1\n");
}

for (const tasksMax of [50, 20]) {
  test(`a member with ${tasksMax} tasks hashes a password, takes a snapshot and defragments`, async (t) => {
    const member = await startMember(t, { kind: "etcdlike", prefix: limitTasks(t, tasksMax).prefix });
    await useThreads(t, member);
    assert.match(
      fs.readFileSync(member.logFile, "utf8"),
      new RegExp(`smaller thread pool.* is ${tasksMax}, `),
    );
  });
}

test("a member fits its pool to ulimit -u", async (t) => {
  const dataDir = scratchDir(t);
  const user = 61_107;
  fs.chownSync(dataDir, user, user);
  // The capability lets that user read the checkout, and does not lift the limit.
  const prefix = ["prlimit", "--nproc=30", "setpriv", `--reuid=${user}`, "--ambient-caps=+dac_read_search"];
  const member = await startMember(t, {
    kind: "etcdlike",
    dataDir,
    prefix: [...prefix, "--inh-caps=+dac_read_search"],
  });
  await useThreads(t, member);
  assert.match(fs.readFileSync(member.logFile, "utf8"), /is 30, .*raise ulimit -u/);
});

test("a member with too few tasks exits, and names the limit", async (t) => {
  const { code, stderr } = await new Running([...limitTasks(t, 10).prefix, process.execPath, binPath], {
    cwd: scratchDir(t),
  }).finished;
  assert.equal(code, 1);
  assert.match(stderr, /limit on processes and threads is 10, .*pids\.max.*TasksMax/);
});

test("a thread that cannot start fails only its request, and the request works once it can", async (t) => {
  const limit = limitTasks(t, 50);
  const member = await startMember(t, { kind: "etcdlike", prefix: limit.prefix });
  limit.set(threadsOf(member.pid));
  await assert.rejects(saveSnapshot(t, member));
  await assert.rejects(etcdctl(member, "defrag"), /cannot start the defragment thread: .*TasksMax/);
  assert.match(fs.readFileSync(member.logFile, "utf8"), /cannot start the store-file thread: .*TasksMax/);
  limit.set("max");
  await useThreads(t, member);
  const stores = () => fs.readdirSync(join(member.dataDir, "member")).filter((name) => /^store-/.test(name));
  await eventually("only the live store is left", () => stores().length === 1);
});

test("only a member gets the large pool, also through the exported run", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  await etcdctl(member, "put", "a", "value");
  const program = join(scratchDir(t), "program.mjs");
  const index = JSON.stringify(join(binPath, "..", "index.js"));
  fs.writeFileSync(program, `import { run } from ${index}; await run(process.argv.slice(2));`);
  const threadsAt = async (text: string, ...argv: readonly string[]) => {
    const running = new Running([process.execPath, ...argv], { cwd: scratchDir(t) });
    await running.printed(text);
    const count = threadsOf(running.child.pid);
    running.child.kill("SIGKILL");
    return count;
  };
  for (const launcher of [binPath, program]) {
    assert.ok(
      (await threadsAt("value", launcher, "watch", "a", "--rev=1", `--endpoints=${member.endpoint}`)) < 25,
    );
    assert.ok((await threadsAt("ready to serve", launcher, ...(await freeListenFlags()))) > 44);
  }
});

const changes: Readonly<Record<string, (dir: string) => void>> = {
  removed: (dir) => fs.rmSync(dirname(dir), { recursive: true }),
  "replaced by another release": (dir) => {
    for (const file of fs.globSync(`${dir}/*.js`))
      fs.writeFileSync(file, fs.readFileSync(file, "utf8").replaceAll(`"${buildVersion}"`, '"99.0.0"'));
  },
  "half written": (dir) => {
    for (const file of fs.globSync(`${dir}/*-worker.js`)) fs.writeFileSync(file, "import {");
  },
};

for (const [name, change] of Object.entries(changes)) {
  test(`a member whose program files are ${name} fails the requests that need them, and keeps serving`, async (t) => {
    const installed = join(scratchDir(t), "installed");
    const dir = join(installed, "node");
    fs.cpSync(dirname(binPath), dir, { recursive: true });
    fs.copyFileSync(join(checkout, "package.json"), join(installed, "package.json"));
    fs.symlinkSync(join(checkout, "node_modules"), join(installed, "node_modules"));
    const member = await startMember(t, { kind: "etcdlike", program: join(dir, "bin.mjs") });
    change(dir);
    for (let round = 0; round < 2; round++) {
      await assert.rejects(saveSnapshot(t, member));
      await assert.rejects(etcdctl(member, "defrag"), /cannot start the defragment thread/);
      if (name === "removed") await assert.rejects(etcdctl(member, "user", "add", "someone:secret"));
      await etcdctl(member, "put", "a", "v".repeat(2_000));
    }
    await member.stop();
    assert.equal(await member.exited, 0);
  });
}
