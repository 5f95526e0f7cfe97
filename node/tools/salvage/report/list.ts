// Writes the complete list of a salvage's findings, one line of JSON each: to standard error, or to a file.

import { closeSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { createPrivateFile } from "../../../lib/files/private-files.ts";
import type { Terminal } from "../../command.ts";

export interface FindingList {
  /** The file that has been written, if any. */
  readonly path: string | undefined;
  add(line: Readonly<Record<string, unknown>>): void;
  close(): void;
}

/** The logger drops lines when its reader is slow, and this list must be complete. */
export function listOnStandardError({ write }: Terminal): FindingList {
  return { path: undefined, add: (line) => void write(2, `${JSON.stringify(line)}\n`), close() {} };
}

/** Creates the file with the first line, at the first of these paths at which that is possible. It replaces no file. */
export class ListFile implements FindingList {
  path: string | undefined;
  readonly #paths: readonly string[];
  #descriptor: number | undefined;

  constructor(paths: readonly string[]) {
    this.#paths = paths;
  }

  add(line: Readonly<Record<string, unknown>>): void {
    this.#descriptor ??= this.#create();
    writeFileSync(this.#descriptor, `${JSON.stringify(line)}\n`);
  }

  close(): void {
    if (this.#descriptor !== undefined) closeSync(this.#descriptor);
  }

  #create(): number {
    let failure: unknown;
    for (const path of this.#paths) {
      try {
        const descriptor = createPrivateFile(path);
        this.path = path;
        return descriptor;
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }
}

/** Returns a path beside the salvage's target, and one for the case that the target is a mount point in a read-only directory. */
export function defaultListPaths(target: string): string[] {
  const beside = `${resolve(target)}.report-${new Date().toISOString().replace(/[-:.]/g, "")}.jsonl`;
  return [beside, join(tmpdir(), basename(beside))];
}
