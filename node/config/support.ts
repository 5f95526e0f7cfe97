// Checks the settings against what this member implements. An unimplemented flag or gate fails startup with an error
// that names it. A setting that has no effect only logs a warning.

import { warnDeprecated } from "./deprecated-flags.ts";
import { type FeatureGate, type FeatureGates, gateEntries, resolveGates } from "./feature-gates.ts";
import { defaultOf, reader } from "./flag-reader.ts";
import { flagTable } from "./flags.ts";
import { ConfigError, type FlagValue, type Notice, type Settings } from "./sources.ts";

/** Throws ConfigError if an unimplemented flag differs from its default, or if a flag and its alias are both set. */
export function checkSupport(settings: Settings, notices: Notice[]): void {
  rejectUnsupported(settings);
  warnDeprecated(settings, notices);
  warnIgnoredFlags(settings, notices);
  rejectFlagWithAlias(settings);
}

function rejectUnsupported(settings: Settings): void {
  for (const [name, value] of settings) {
    const spec = flagTable.get(name);
    if (spec?.support !== "rejected" || isSame(value, defaultOf(name))) continue;
    const current = spec.aliasOf === undefined ? spec : flagTable.get(spec.aliasOf);
    throw new ConfigError(`--${name} is not implemented yet: ${current?.about ?? spec.about}`);
  }
}

function warnIgnoredFlags(settings: Settings, notices: Notice[]): void {
  for (const [name, value] of settings) {
    const spec = flagTable.get(name);
    // `buildGates` adds the notice for a flag that is an alias of a feature gate.
    if (spec?.support !== "inert" || spec.gate !== undefined || isSame(value, defaultOf(name))) continue;
    const reason = (flagTable.get(spec.aliasOf ?? "") ?? spec).about;
    notices.push(ignoredFlagNotice(name, reason));
  }
}

function ignoredFlagNotice(flag: string, reason: string): Notice {
  return {
    level: "warn",
    message: "ignoring a flag that has no effect in etcdlike",
    fields: { flag, reason },
  };
}

function rejectFlagWithAlias(settings: Settings): void {
  for (const name of settings.keys()) {
    const current = flagTable.get(name)?.aliasOf;
    if (current !== undefined && settings.has(current)) {
      throw new ConfigError(
        `cannot set --${name} and --${current} at the same time, please use --${current} only`,
      );
    }
  }
}

function isSame(a: FlagValue, b: FlagValue): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

/** Returns the value of every gate. Throws ConfigError when a gate is set twice or cannot be turned on. */
export function buildGates(settings: Settings, notices: Notice[]): FeatureGates {
  const explicit = new Map(reader(settings)<ReadonlyMap<FeatureGate, boolean>>("feature-gates"));
  for (const [name, value] of settings) {
    const gate = flagTable.get(name)?.gate as FeatureGate | undefined;
    if (gate === undefined) continue;
    if (explicit.has(gate)) {
      throw new ConfigError(
        `cannot specify both flags: --${name}=${value} and --feature-gates=${gate}=${explicit.get(gate)} at the same time, please just use --feature-gates=${gate}=${explicit.get(gate)}`,
      );
    }
    explicit.set(gate, value === true);
  }
  const gates = resolveGates(explicit);
  for (const [name, { support, about, default: fallback }] of gateEntries) {
    if (gates[name] === fallback) continue;
    const flag = `feature-gates=${name}=${gates[name]}`;
    if (support === "rejected") throw new ConfigError(`--${flag} is not implemented yet: ${about}`);
    if (support === "inert") notices.push(ignoredFlagNotice(flag, about));
  }
  if (gates.LeaseCheckpointPersist && !gates.LeaseCheckpoint) {
    throw new ConfigError(
      "enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint",
    );
  }
  return gates;
}
