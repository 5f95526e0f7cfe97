// Turns SIGBUS into a fatal error with a reason. The kernel raises it when it cannot read or allocate a page of a mapped
// file: the disk has failed or is full, or the file was truncated. Node's own signal listeners cannot handle it, because
// they return to the faulting instruction first.

import { statfsSync } from "node:fs";
import { constants } from "node:os";
import { FatalError } from "../lib/fatal.ts";
import { type Koffi, loadKoffi } from "../lib/system-library.ts";

/** Installs the SIGBUS handler. It calls `exit` on the main thread, while the faulting thread is blocked. */
export function onBusError(dataDir: string, exit: (error: FatalError) => never): void {
  let koffi: Koffi;
  try {
    koffi = loadKoffi();
  } catch {
    // Without the optional FFI package, the signal kills the process.
    return;
  }
  const handler = koffi.register(
    () => exit(busError(dataDir)),
    koffi.pointer(koffi.proto("void SignalHandler(int)")),
  );
  koffi.load(null).func("void *signal(int, void *)")(constants.signals.SIGBUS, handler);
}

function busError(dataDir: string): FatalError {
  const isFull = isDiskFull(dataDir);
  const cause = isFull ? "the disk is full" : "the disk has failed, or the file was truncated";
  const text = `cannot access a memory-mapped file in ${dataDir} (SIGBUS): ${cause}`;
  return new FatalError(isFull ? "DISK_FULL" : "IO_ERROR", text, { file: dataDir });
}

function isDiskFull(path: string): boolean {
  try {
    return statfsSync(path).bavail === 0;
  } catch {
    // A failed disk may not report its size.
    return false;
  }
}
