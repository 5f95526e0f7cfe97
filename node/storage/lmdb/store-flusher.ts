// Writes flushes into the live store, and maintains its FORMAT file, the length of its data file, and its reported
// size. It runs in the store worker.

import { failpoints } from "../../lib/failpoints.ts";
import { nodeDisk } from "../disk.ts";
import { compactionSteps } from "./compaction-steps.ts";
import { dataFileName, type Environment } from "./environment.ts";
import { extendDataFile, readDataFile } from "./pages/data-file.ts";
import { OverflowWaste } from "./pages/overflow-waste.ts";
import { withTreeFile } from "./pages/tree.ts";
import type { FileUsage } from "./size.ts";
import { FormatFile } from "./store-format.ts";
import { StoreWriter } from "./writer.ts";

export interface FlushStats {
  readonly usage: FileUsage;
  /** The time to put the operations into pages. */
  readonly fillMs: number;
  /** The time to write and sync the pages. */
  readonly writeMs: number;
  /** True if LMDB could not write this flush. */
  readonly isDirect: boolean;
}

export class StoreFlusher {
  readonly #file: string;
  readonly #writer: StoreWriter;
  readonly #waste: OverflowWaste;
  readonly #format: FormatFile;

  /** Only one StoreFlusher may be in use for each store directory. */
  constructor(dir: string, environment: Environment) {
    this.#file = `${dir}/${dataFileName}`;
    this.#writer = new StoreWriter(environment);
    const { fileBytes } = readDataFile(nodeDisk, this.#file);
    this.#waste = withTreeFile(
      nodeDisk,
      this.#file,
      (file) => new OverflowWaste(file, environment.readPageUsage(), fileBytes),
    );
    this.#format = new FormatFile(nodeDisk, dir);
  }

  /** Returns when the flush is durable. Throws the `lmdb` package's errors, and must not be used again after one. */
  write(arena: Uint8Array, hasPostponed: boolean): FlushStats {
    const points = failpoints.active;
    const steps = points === undefined ? [] : compactionSteps(arena);
    for (const step of steps) points?.reach(`compactBefore${step}`);
    this.#format.beforeFlush(hasPostponed);
    const startedMs = performance.now();
    const pageUsage = this.#writer.write(arena);
    const { fillMs, isDirect } = this.#writer;
    const writeMs = performance.now() - startedMs - fillMs;
    this.#format.afterFlush(hasPostponed);
    for (const step of steps) points?.reach(`compactAfter${step}`);
    const dataFile = readDataFile(nodeDisk, this.#file);
    this.#waste.wrote(this.#writer.overflow, dataFile.fileBytes);
    const usage = { fileBytes: dataFile.fileBytes, use: pageUsage, paddingShare: this.#waste.share };
    extendDataFile(nodeDisk, this.#file, dataFile);
    return { usage, fillMs, writeMs, isDirect };
  }
}
