// Evaluates alerting rules on synthetic series, with the rule engine and the notation of `promtool test rules`.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { toolPath } from "../../tools/toolchain.ts";

/** The sample interval of the check-queries tool. */
export const stepSeconds = 15;
/** The time at which the fault begins. */
export const onsetSeconds = 1_200;
export const before = onsetSeconds / stepSeconds;

/** Sample values in Prometheus' test notation, by series name. */
export type Series = Readonly<Record<string, string>>;

export interface Firing {
  readonly alert: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
}

/** Returns the alerts that fire at that time. `rules` is the content of a rule file. */
export async function evaluate(rules: string, series: Series, atSeconds: number): Promise<readonly Firing[]> {
  const lines = Object.entries(series).map(([name, values]) => `${name} ${values}`);
  const input = JSON.stringify({ rules, series: lines, atSeconds });
  const outcome = spawnSync(await toolPath("check-queries"), ["alerts"], { input, encoding: "utf8" });
  assert.equal(outcome.status, 0, outcome.stderr);
  return JSON.parse(outcome.stdout) as readonly Firing[];
}

export function always(value: number): string {
  return `${value}x2000`;
}

/** One value until the onset, then another. */
export function becomes(value: number, later: number): string {
  return `${value}x${before} ${later}x2000`;
}

/** A counter that grows by `by` per step until the onset, and by `later` afterwards. */
export function grows(by: number, later = by): string {
  return `0+${by}x${before} ${by * before}+${later}x2000`;
}

/** A series that is absent until the onset. */
export function appears(value: number): string {
  return `_x${before} ${value}x2000`;
}

/** A series that goes stale at the onset. */
export function ends(value: number): string {
  return `${value}x${before} stale`;
}
