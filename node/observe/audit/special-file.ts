// A named pipe or a device. It is never created or rotated, but a log collector may replace its pipe with a new one.

import { closeSync, constants, fstatSync, openSync, statSync } from "node:fs";

export class SpecialFile {
  readonly #path: string;
  #descriptor: number | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  /** Returns a non-blocking descriptor of the pipe or device that has the path now. Throws if it cannot be opened. */
  descriptor(): number {
    const named = statSync(this.#path, { throwIfNoEntry: false });
    // A regular file would grow without a limit.
    if (named?.isFile() === true) throw new Error("a regular file has replaced the pipe or device");
    // A pipe that was only deleted may still have its reader.
    if (
      this.#descriptor !== undefined &&
      named !== undefined &&
      named.ino !== fstatSync(this.#descriptor).ino
    ) {
      closeSync(this.#descriptor);
      this.#descriptor = undefined;
    }
    // Without O_NONBLOCK, opening a named pipe would wait for a reader.
    this.#descriptor ??= openSync(this.#path, constants.O_WRONLY | constants.O_NONBLOCK);
    return this.#descriptor;
  }
}
