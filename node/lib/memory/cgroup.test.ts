import assert from "node:assert/strict";
import { test } from "node:test";
import { cgroupMemoryLimit } from "./cgroup.ts";

const v1 = "/sys/fs/cgroup/memory";
const v2 = "/sys/fs/cgroup";
const v1Mount = (root: string, at = v1) => `40 36 0:36 ${root} ${at} rw shared:9 - cgroup cgroup rw,memory`;
const v2Mount = (root: string, at = v2) => `36 27 0:32 ${root} ${at} rw - cgroup2 cgroup2 rw,nsdelegate`;
const none = "9223372036854771712\n";

interface Host {
  readonly cgroup: string;
  readonly mountinfo: string;
  readonly files: Readonly<Record<string, string>>;
  /** The file with the lowest limit, which is 100 everywhere. */
  readonly source: string | undefined;
}

const hosts: Readonly<Record<string, Host>> = {
  "finds a v2 limit on a slice above the service": {
    cgroup: "0::/a.slice/b.service\n",
    mountinfo: v2Mount("/"),
    files: { [`${v2}/a.slice/memory.max`]: "100\n", [`${v2}/a.slice/b.service/memory.max`]: "200\n" },
    source: `${v2}/a.slice/memory.max`,
  },
  "finds a v2 limit in memory.high": {
    cgroup: "0::/a\n",
    mountinfo: v2Mount("/"),
    files: { [`${v2}/a/memory.max`]: "max\n", [`${v2}/a/memory.high`]: "100\n" },
    source: `${v2}/a/memory.high`,
  },
  "finds a v2 limit in a cgroup namespace": {
    cgroup: "0::/\n",
    mountinfo: v2Mount("/"),
    files: { [`${v2}/memory.max`]: "100\n" },
    source: `${v2}/memory.max`,
  },
  "finds a v2 limit under a mount point with a space": {
    cgroup: "0::/a\n",
    mountinfo: v2Mount("/", "/mnt/c\\040g"),
    files: { "/mnt/c g/a/memory.max": "100\n" },
    source: "/mnt/c g/a/memory.max",
  },
  "ignores the v2 limit of a sibling": {
    cgroup: "0::/a\n",
    mountinfo: `${v2Mount("/")}\n${v2Mount("/b", "/mnt")}`,
    files: { [`${v2}/a/memory.max`]: "max\n", [`${v2}/b/memory.max`]: "100\n", "/mnt/memory.max": "100\n" },
    source: undefined,
  },
  "finds a v1 limit on the parent, next to an empty v2 tree": {
    cgroup: "5:cpu,cpuacct:/x\n4:memory:/a/b\n0::/\n",
    mountinfo: `${v1Mount("/")}\n${v2Mount("/", `${v2}/unified`)}`,
    files: { [`${v1}/a/memory.limit_in_bytes`]: "100\n", [`${v1}/a/b/memory.limit_in_bytes`]: none },
    source: `${v1}/a/memory.limit_in_bytes`,
  },
  "finds a v1 limit below a container's root cgroup": {
    cgroup: "4:memory:/docker/c/inner\n",
    mountinfo: v1Mount("/docker/c"),
    files: { [`${v1}/memory.limit_in_bytes`]: "200\n", [`${v1}/inner/memory.limit_in_bytes`]: "100\n" },
    source: `${v1}/inner/memory.limit_in_bytes`,
  },
  "finds a v1 limit above a container's root cgroup": {
    cgroup: "4:memory:/ecs/task/c\n",
    mountinfo: v1Mount("/ecs/task/c"),
    files: {
      [`${v1}/memory.limit_in_bytes`]: none,
      [`${v1}/memory.stat`]: "cache 1\nhierarchical_memory_limit 100\nhierarchical_memsw_limit 50\n",
    },
    source: `${v1}/memory.stat`,
  },
  "finds none without cgroups": { cgroup: "", mountinfo: "", files: {}, source: undefined },
};

for (const [name, { cgroup, mountinfo, files, source }] of Object.entries(hosts)) {
  test(`cgroup memory limit: ${name}`, () => {
    const all: Host["files"] = { ...files, "/proc/self/cgroup": cgroup, "/proc/self/mountinfo": mountinfo };
    assert.deepEqual(
      cgroupMemoryLimit((path) => all[path] ?? ""),
      source === undefined ? undefined : { bytes: 100, source },
    );
  });
}
