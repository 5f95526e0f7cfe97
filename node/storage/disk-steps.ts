// A procedure on a disk is a generator that yields its system calls, so it is written once and runs in three ways: a tool
// runs it synchronously, a member on libuv's threads (async-disk.ts), and the simulator lets time pass between its calls.

import { type FailpointName, failpoints } from "../lib/failpoints.ts";
import type { Disk } from "./disk.ts";

export type DiskCallName = Exclude<keyof Disk, "mkdir" | "stat" | "fdatasync">;

export interface DiskCall {
  readonly name: DiskCallName;
  readonly args: readonly unknown[];
}

/**
 * Nothing happens until a driver runs it. The driver resumes it with the result of each call, or throws the call's error
 * into it. A failpoint is a step too, so that its sleep blocks no more than a slow call would.
 */
export type DiskSteps<T = void> = Generator<DiskCall | FailpointName, T, unknown>;

export function* call<Name extends DiskCallName>(
  name: Name,
  ...args: Parameters<Disk[Name]>
): DiskSteps<ReturnType<Disk[Name]>> {
  return (yield { name, args }) as ReturnType<Disk[Name]>;
}

/** Makes one call synchronously, and returns its result. */
export function runCall(disk: Disk, { name, args }: DiskCall): unknown {
  return Reflect.apply(disk[name], disk, args);
}

/** Runs all steps synchronously, and returns their result. */
export function runSteps<T>(disk: Disk, steps: DiskSteps<T>): T {
  for (let step = steps.next(); ;) {
    if (step.done) return step.value;
    let result: unknown;
    try {
      if (typeof step.value === "string") failpoints.active?.reach(step.value);
      else result = runCall(disk, step.value);
    } catch (error) {
      step = steps.throw(error);
      continue;
    }
    step = steps.next(result);
  }
}
