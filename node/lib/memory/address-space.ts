// The limit on virtual memory (ulimit -v, systemd's LimitAS). It counts every mapping, also those that use no memory.

import { readKernelFile } from "./kernel-file.ts";

/** Returns the process's virtual memory limit; undefined if there is no limit, or if the OS does not report it. */
export function addressSpaceLimitBytes(): number | undefined {
  const digits = /^Max address space\s+(\d+)/m.exec(readKernelFile("/proc/self/limits"))?.[1];
  return digits === undefined ? undefined : Number(digits);
}

export function addressSpaceInUseBytes(): number {
  return 1024 * Number(/^VmSize:\s+(\d+)/m.exec(readKernelFile("/proc/self/status"))?.[1] ?? 0);
}
