import assert from "node:assert/strict";
import { test } from "node:test";
import { taskLimit } from "./task-limit.ts";

function limitOf(files: Readonly<Record<string, string>>, uid = 1000) {
  const processIds = () => Object.keys(files).flatMap((path) => /^\/proc\/(\d+)\//.exec(path)?.[1] ?? []);
  return taskLimit({ read: (path) => files[path] ?? "", processIds, uid });
}

test("the cgroup with the fewest free tasks decides, also if it is an ancestor", () => {
  const limit = limitOf({
    "/proc/self/cgroup": "0::/system.slice/etcd.service\n",
    "/sys/fs/cgroup/system.slice/etcd.service/pids.max": "50\n",
    "/sys/fs/cgroup/system.slice/etcd.service/pids.current": "7\n",
    "/sys/fs/cgroup/system.slice/pids.max": "200\n",
    "/sys/fs/cgroup/system.slice/pids.current": "180\n",
    "/sys/fs/cgroup/pids.max": "max\n",
    "/sys/fs/cgroup/pids.current": "500\n",
  });
  assert.deepEqual([limit?.tasksMax, limit?.freeTasks], [200, 20]);
  assert.match(limit?.source ?? "", /^\/sys\/fs\/cgroup\/system.slice\/pids.max /);
});

test("a container's limit is found in cgroup v1", () => {
  const limit = limitOf({
    "/proc/self/cgroup": "5:pids:/docker/abc\n4:memory:/docker/abc\n",
    "/proc/self/mountinfo": "1 2 0:3 /docker/abc /sys/fs/cgroup/pids ro - cgroup cgroup rw,pids\n",
    "/sys/fs/cgroup/pids/pids.max": "40\n",
    "/sys/fs/cgroup/pids/pids.current": "45\n",
  });
  assert.deepEqual([limit?.tasksMax, limit?.freeTasks], [40, 0]);
});

test("RLIMIT_NPROC counts the threads of all processes of the user, and does not apply to root", () => {
  const files = {
    "/proc/self/limits": "Max processes             60                   100                  processes\n",
    "/proc/loadavg": "0.1 0.1 0.1 1/900 1234\n",
    "/proc/1/status": "Uid:\t0\t0\t0\t0\nThreads:\t300\n",
    "/proc/2/status": "Uid:\t1000\t0\t0\t0\nThreads:\t7\n",
    "/proc/3/status": "Uid:\t1000\t1000\t1000\t1000\nThreads:\t13\n",
  };
  assert.equal(limitOf(files)?.freeTasks, 40);
  assert.equal(limitOf(files, 0), undefined);
});

test("a system without /proc has no limit", () => {
  assert.equal(limitOf({}), undefined);
});
