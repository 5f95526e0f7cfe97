// Reads settings by the names of their flags.

import { timerMsMax } from "../lib/clock.ts";
import { flagTable } from "./flags.ts";
import { type FlagValue, parseValue, type Settings } from "./sources.ts";

/**
 * Returns a function that reads a flag: its own value, else the value of its deprecated alias, else its default.
 * Durations are used for timers, so they are lowered to `timerMsMax`.
 */
export function reader(settings: Settings): <T>(name: string) => T {
  return <T>(name: string): T => {
    const spec = flagTable.get(name);
    if (spec === undefined) throw new Error(`no such flag: ${name}`);
    const value = settings.get(name) ?? settings.get(`experimental-${name}`) ?? defaultOf(name);
    // The flag's kind in the table decides the type of the value, and the caller must ask for that type.
    return (spec.kind === "duration" ? Math.min(value as number, timerMsMax) : value) as T;
  };
}

export function defaultOf(name: string): FlagValue {
  const spec = flagTable.get(name);
  // A "names" flag defaults to an empty list. As in etcd, setting it to an empty string yields [""] instead.
  if (spec?.kind === "names" && spec.default === "") return [];
  const parsed = spec === undefined ? undefined : parseValue(spec, spec.default);
  if (parsed?.ok !== true) throw new Error(`the default of --${name} does not parse`);
  return parsed.value;
}
