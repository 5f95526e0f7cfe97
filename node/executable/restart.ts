// Where a process may not make memory executable, as under systemd's MemoryDenyWriteExecute, V8 aborts before it has run
// any JavaScript. So the executable begins with --jitless, finds out what is allowed, and executes itself again with the
// same PID. That restart also frees the transparent huge pages that Node's startup has taken.

import type { Koffi } from "../lib/system-library.ts";

/**
 * It cancels the --jitless that is built into the executable, which NODE_OPTIONS cannot. Node appends argv[0] to the
 * built-in options, so it is passed there. Node's own --node-options is no alternative: it is also recognized among a
 * command's arguments, where it would turn a user's value into code.
 */
const withJit = "--no-jitless";

/**
 * Restarts the process with a JIT compiler, unless it has one, or may not have one. It also returns if the system
 * rejects the exec, as QEMU's user mode does.
 */
export function restartWithJit(koffi: Koffi): void {
  if (process.argv0 === withJit) return;
  const library = koffi.load(null);
  const setThpDisable = 41;
  library.func("int prctl(int, long, long, long, long)")(setThpDisable, 1, 0, 0, 0);
  if (process.env["NODE_OPTIONS"]?.includes("--jitless") || !allowsJit(library)) return;
  const argv = [withJit, ...process.argv.slice(1)];
  const setDescriptorFlags = 2;
  const control = library.func("int fcntl(int, int, int)");
  for (const descriptor of inheritedDescriptors(argv)) control(descriptor, setDescriptorFlags, 0);
  library.func("int execv(const char *, const char **)")(process.execPath, [...argv, null]);
}

/** Tries what V8 does first. This covers the kernel's own switch, systemd's seccomp filter and SELinux. */
function allowsJit(library: ReturnType<Koffi["load"]>): boolean {
  const [readWriteExecute, privateAnonymous] = [0x7, 0x22];
  const map = library.func("long mmap(long, long, int, int, int, long)");
  return Number(map(0, 4096, readWriteExecute, privateAnonymous, -1, 0)) !== -1;
}

/** Node sets close-on-exec on the descriptors that it inherits. A shell's `<(command)` names one as a path. */
function inheritedDescriptors(argv: readonly string[]): readonly number[] {
  const named = [...argv, ...Object.values(process.env)]
    .join("\0")
    .matchAll(/\/(?:dev|proc\/self)\/fd\/(\d+)/g);
  return [0, 1, 2, ...Array.from(named, ([, digits]) => Number(digits))];
}
