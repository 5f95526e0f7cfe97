// A configuration file replaces all flags and variables. One that turns on TLS or its checks is rejected if the file leaves
// that setting off, because the member would admit clients that the user meant to keep out.

import { environmentName, flagTable } from "./flags.ts";
import { ConfigError, type Environment, parseValue, type Settings } from "./sources.ts";

const protectiveFlags = ["client-cert-auth", "cert-file", "trusted-ca-file", "auto-tls"].flatMap((name) => [
  name,
  `peer-${name}`,
]);

export interface Sources {
  readonly flags: Settings;
  readonly environment: Environment;
  readonly file: Settings;
  readonly path: string;
}

/** Throws a ConfigError that names the first such flag or variable. */
export function rejectOverriddenSecurity({ flags, environment, file, path }: Sources): void {
  for (const spec of flagTable.values()) {
    if (!protectiveFlags.includes(spec.name) || file.get(spec.name)) continue;
    const variable = environmentName(spec.name);
    const parsed = parseValue(spec, environment[variable] ?? "");
    const isFlagOn = Boolean(flags.get(spec.name));
    if (!isFlagOn && !(parsed.ok && parsed.value)) continue;
    throw new ConfigError(
      `${isFlagOn ? `--${spec.name}` : variable} is set, but would be ignored, because ${path} replaces all flags and ` +
        "variables: move the setting into that file, or remove it",
    );
  }
}
