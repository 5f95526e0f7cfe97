// The cgroups of one container, with a CPU limit and a memory limit as the kubelet sets them. It needs root.
import { rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { cgroupPrefix, cgroupRoot, createCgroup, enableControllers, isCgroupV2 } from "./cgroup.ts";
import { MemoryGroup } from "./memory-group.ts";

const periodUs = 100_000;
/** Far above the 1,024 of an ordinary process, so that only the limit decides how much CPU a container gets. */
const sharesDefault = 65_536;

export class Container {
  /** A wrapper that runs the command appended to it in the cgroups. */
  readonly prefix: readonly string[];
  readonly #memory: MemoryGroup;
  readonly #cpuDirectory: string;

  constructor(limits: { readonly millicores: number; readonly memoryBytes: number }) {
    this.#memory = new MemoryGroup(limits.memoryBytes);
    // In v2, a process is in one cgroup, which has all controllers.
    if (isCgroupV2) enableControllers(cgroupRoot, ["cpu"]);
    this.#cpuDirectory = isCgroupV2 ? this.#memory.directory : createCgroup("cpu");
    this.prefix = [...this.#memory.prefix, ...cgroupPrefix(this.#cpuDirectory)];
    this.setLimit(limits.millicores);
    this.setShares();
  }

  setLimit(millicores: number): void {
    const quotaUs = (millicores * periodUs) / 1000;
    if (isCgroupV2) this.#write("cpu.max", `${quotaUs} ${periodUs}`);
    else this.#write("cpu.cfs_quota_us", String(quotaUs));
  }

  /** Sets the container's weight on a busy host. A CPU request of one core is 1,024 shares. */
  setShares(shares = sharesDefault): void {
    if (isCgroupV2) this.#write("cpu.weight", String(Math.ceil((shares * 100) / 1024)));
    else this.#write("cpu.shares", String(shares));
  }

  /** Removes the cgroups. Their processes must have exited. */
  remove(): void {
    this.#memory.remove();
    if (!isCgroupV2) rmdirSync(this.#cpuDirectory);
  }

  #write(file: string, value: string): void {
    writeFileSync(join(this.#cpuDirectory, file), value);
  }
}
