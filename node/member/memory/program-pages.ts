// Takes pages of Node's own file out of the resident memory of the process. A start touches 50 MiB of them, and most are
// never needed again, or only while code is compiled. They stay in the kernel's cache, which all processes of that file share,
// and those that are in use come back at their next use, in a few milliseconds together.

import { readFileSync, readlinkSync } from "node:fs";
import { dropPages, type Mapping } from "./allocator.ts";

/** Does nothing where the system does not tell its mappings. */
export function dropProgramPages(): void {
  for (const { address, bytes } of programMappings()) dropPages(address, bytes);
}

function programMappings(): readonly Mapping[] {
  try {
    return unchangedMappings(readFileSync("/proc/self/smaps", "utf8"), readlinkSync("/proc/self/exe"));
  } catch {
    return [];
  }
}

/**
 * Returns the read-only mappings of a file whose every page equals the file's, from the text of `smaps` (proc_pid_smaps(5)).
 * Dropping a changed page would undo the change. The loader changes the mapping before the writable one, and a debugger or
 * tracer may change any.
 */
export function unchangedMappings(smaps: string, path: string): readonly Mapping[] {
  const blocks = smaps.split(/\n(?=[0-9a-f]+-)/).filter((block) => block.includes(` ${path}\n`));
  return blocks.flatMap((block, i) => {
    const [, start, end] = /^(\w+)-(\w+) r-[x-]p /.exec(block) ?? [];
    const isBeforeWritable = /^\S+ rw/.test(blocks[i + 1] ?? "");
    const isUnchanged = /^Anonymous: +0 kB$/m.test(block) && /^Swap: +0 kB$/m.test(block);
    if (start === undefined || isBeforeWritable || !isUnchanged) return [];
    const address = Number(`0x${start}`);
    return [{ address, bytes: Number(`0x${end}`) - address }];
  });
}
