// Checks the cgroup v2 code of other suites' helpers in the VM, so that it also runs on a machine with cgroup v1.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../node/lib/assert.ts";
import { createNodeCgroups, removeNodeCgroups } from "../nodes/cgroups.ts";
import { cgroupPrefix, cgroupRoot, isCgroupV2 } from "../tools/cgroup.ts";
import { DiskGroup } from "../tools/disk-group.ts";
import { MemoryGroup } from "../tools/memory-group.ts";

const read = (directory: string, file: string): string => readFileSync(join(directory, file), "utf8").trim();

export async function checkCgroupHelpers(): Promise<void> {
  assert.ok(isCgroupV2);
  // Like every process under systemd, this one runs in a cgroup that cannot enable controllers for children.
  const session = join(cgroupRoot, "session");
  mkdirSync(session);
  writeFileSync(join(session, "cgroup.procs"), String(process.pid));
  checkMemoryGroup();
  await checkDiskGroup();
  await checkNodeCgroups();
  console.log("ok   the cgroup helpers work with cgroup v2");
}

function checkMemoryGroup(): void {
  const group = new MemoryGroup(8 * 2 ** 20);
  const [program = "", ...args] = group.prefix;
  const signalWith = (buffer: string) =>
    spawnSync(program, [...args, "dd", "if=/dev/zero", "of=/dev/null", "count=1", `bs=${buffer}`]).signal;
  assert.deepEqual([signalWith("1M"), signalWith("16M")], [null, "SIGKILL"]);
  assert.match(read(group.directory, "memory.events"), /^oom_kill 1$/m);
  group.remove();
}

async function checkDiskGroup(): Promise<void> {
  const group = new DiskGroup();
  const child = spawn("cat");
  group.add(must(child.pid, "cat has started"));
  assert.equal(read(group.directory, "cgroup.procs"), String(child.pid));
  group.limitReads("/", 100);
  assert.match(read(group.directory, "io.max"), / riops=100 /);
  group.limitReads("/", 0);
  assert.equal(read(group.directory, "io.max"), "");
  child.stdin.end();
  await once(child, "close");
  group.remove();
}

async function checkNodeCgroups(): Promise<void> {
  const node = join(cgroupRoot, "node-1");
  const pods = join(node, "kubepods");
  await createNodeCgroups("node-1");
  mkdirSync(pods);
  // A harness that was interrupted leaves its cgroups behind.
  await createNodeCgroups("node-1");
  assert.equal(read(pods, "cgroup.controllers"), read(cgroupRoot, "cgroup.controllers"));
  const [program = "", ...args] = cgroupPrefix(pods);
  assert.equal(
    String(spawnSync(program, [...args, "cat", "/proc/self/cgroup"]).stdout),
    "0::/node-1/kubepods\n",
  );
  await removeNodeCgroups("node-1");
  assert.ok(!existsSync(node));
}
