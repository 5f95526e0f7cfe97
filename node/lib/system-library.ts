// Loads koffi's native binary, which calls the C library for the few functions that Node lacks.

import { createRequire } from "node:module";

/**
 * The functions of koffi that are used here. Its own type declarations are in a package that has an install script, and
 * is therefore not installed.
 */
export interface Koffi {
  load(library: null): { func(prototype: string): (...values: unknown[]) => number };
  errno(): number;
  /** These three functions turn a JavaScript function into a C function pointer. */
  proto(prototype: string): unknown;
  pointer(type: unknown): unknown;
  register(callback: () => void, type: unknown): unknown;
}

/** Throws an Error if the optional koffi package is not installed. */
export function loadKoffi(): Koffi {
  const name = `@koromix/koffi-linux-${process.arch}`;
  try {
    return createRequire(import.meta.url)(name);
  } catch (cause) {
    throw new Error(`the optional package ${name} is missing`, { cause });
  }
}

/** Returns a function of the C library, or undefined if the optional koffi package is not installed. */
export function systemFunction(prototype: string): ((...values: unknown[]) => number) | undefined {
  try {
    return loadKoffi().load(null).func(prototype);
  } catch {
    return undefined;
  }
}
