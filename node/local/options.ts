// Checks the options of `startMember` and `startCluster`, because a caller may have no type checker.

import { inspect } from "node:util";
import type { ClusterOptions, MemberOptions } from "./types.ts";

type Rule = readonly [expected: string, isValid: (value: unknown) => boolean];

const upTo = (max: number): Rule => [
  `a whole number from 1 to ${max}`,
  (value) => Number.isInteger(value) && Number(value) >= 1 && Number(value) <= max,
];
const boolean: Rule = ["true or false", (value) => typeof value === "boolean"];

const sharedRules = {
  flags: [
    "an array of strings",
    (value) => Array.isArray(value) && value.every((one) => typeof one === "string"),
  ],
  startTimeoutMs: upTo(2 ** 31 - 1),
  onLog: ["a function", (value) => typeof value === "function"],
} satisfies Record<string, Rule>;

export const memberRules: Record<keyof MemberOptions, Rule> = {
  dataDir: ["a path", (value) => typeof value === "string" && value !== ""],
  clientPort: upTo(65_535),
  ...sharedRules,
};

/** The bound only catches mistakes: each member is a process of about 100 MB. */
const clusterSizeMax = 99;

export const clusterRules: Record<keyof ClusterOptions, Rule> = {
  size: upTo(clusterSizeMax),
  tls: boolean,
  auth: boolean,
  ...sharedRules,
};

/** Throws a TypeError that names the first unknown or invalid option. */
export function checkOptions(options: object, rules: Readonly<Record<string, Rule>>): void {
  if (typeof options !== "object" || options === null)
    throw new TypeError(`the options must be an object, not ${inspect(options)}`);
  for (const [name, value] of Object.entries(options)) {
    if (!Object.hasOwn(rules, name))
      throw new TypeError(`unknown option "${name}"; the options are ${Object.keys(rules).join(", ")}`);
    const [expected, isValid] = rules[name] as Rule;
    if (value !== undefined && !isValid(value))
      throw new TypeError(`${name} must be ${expected}, not ${inspect(value)}`);
  }
}
