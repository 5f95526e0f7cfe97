// Decides which unknown configuration keys and environment variables are rejected. Old files have many unknown names,
// and etcd ignores them. But a name about access control or cluster membership must not be ignored, because the user
// would wrongly believe that the setting is in effect.

import { closest } from "../lib/text/closest.ts";
import { fileKeys, sectionKeyPaths } from "./file-keys.ts";
import { environmentName, flagTable } from "./flags.ts";
import type { YamlValue } from "./yaml/document.ts";

/** Matches names that concern certificates, permissions or cluster bootstrap. */
const securityRegex =
  /(^|-)(tls|ssl|certs?|certificates?|ca|crl|security|auth|allowed|whitelist|allowlist|discovery|cluster)(-|$)/;

/** The valid keys and flags that concern security or bootstrap. Unknown names are checked as misspellings of these. */
const sensitiveNames = [...fileKeys.keys(), ...flagTable.keys()].filter((name) => securityRegex.test(name));

/** The access control variables of etcd 2, which later releases removed. */
const removedVariables = ["ETCD_CA_FILE", "ETCD_PEER_CA_FILE"];

/** Returns why an unknown top-level key is rejected, or undefined when it may be ignored. */
export function unknownKeyError(key: string, value: YamlValue): string | undefined {
  const name = key
    .replaceAll(/([a-z])([A-Z])/g, "$1-$2")
    .replaceAll(/[_ .]/g, "-")
    .toLowerCase();
  const path = sectionKeyPaths.get(name);
  if (path !== undefined) return `use ${path} instead`;
  if (/^root-(pass|pw)/.test(name)) return 'turn on authentication with "etcdctl auth enable" instead';
  const suggestion = closest(name, sensitiveNames);
  if (suggestion !== undefined) return `did you mean "${suggestion}"?`;
  // A value with a YAML anchor only exists to be referenced elsewhere in the file.
  if (value.isAnchored) return undefined;
  if (securityRegex.test(name)) return "there is no such key";
  if (value.kind !== "mapping") return undefined;
  const inner = [...value.entries.keys()].find((inside) => securityRegex.test(inside));
  return inner === undefined ? undefined : `"${inner}" has no effect inside it`;
}

/** Matches the variables that Kubernetes sets in every container for each Service, regardless of its name. */
export const serviceVariable = /_(SERVICE_HOST|SERVICE_PORT(_.*)?|PORT(_\d+_(TCP|UDP|SCTP).*)?)$/;

/** Returns the variable that the user probably meant, or undefined when the unknown one may be ignored. */
export function intendedVariable(variable: string): string | undefined {
  if (serviceVariable.test(variable)) return undefined;
  if (removedVariables.includes(variable)) return variable.replace("CA_FILE", "TRUSTED_CA_FILE");
  return closest(variable, sensitiveNames.map(environmentName));
}
