// The C library, for the few calls that Node lacks. The binary part of koffi calls it.

import { createRequire } from "node:module";

/**
 * The functions of koffi that are used here. Its own declarations are in a package with an install script, which is
 * why that package is not installed.
 */
export interface Koffi {
  load(library: null): { func(prototype: string): (...values: unknown[]) => number };
  errno(): number;
  /** These three make a C function pointer of a JavaScript function. */
  proto(prototype: string): unknown;
  pointer(type: unknown): unknown;
  register(callback: () => void, type: unknown): unknown;
}

/** Throws an Error where the optional package is not installed. */
export function loadKoffi(): Koffi {
  const name = `@koromix/koffi-linux-${process.arch}`;
  try {
    return createRequire(import.meta.url)(name);
  } catch (cause) {
    throw new Error(`the optional package ${name} is missing`, { cause });
  }
}
