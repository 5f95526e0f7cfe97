// Decides which unknown names are rejected, in the configuration file and in the environment. Old files are full of
// unknown names, and etcd ignores them. But a name about access control or cluster membership must not be ignored,
// because its author believes that the restriction is in effect.

import { closest } from "../lib/text/closest.ts";
import { fileKeys, sectionKeyPaths } from "./file-keys.ts";
import { environmentName, flagTable } from "./flags.ts";
import type { YamlValue } from "./yaml/document.ts";

/** Matches names that concern certificates, permissions or cluster bootstrap. */
const sensitive =
  /(^|-)(tls|ssl|certs?|certificates?|ca|crl|security|auth|allowed|whitelist|allowlist|discovery|cluster)(-|$)/;

/** The known names that match the pattern. An unknown name may be a misspelling of one of them. */
const sensitiveNames = [...fileKeys.keys(), ...flagTable.keys()].filter((name) => sensitive.test(name));

/** etcd 2 variables that restricted access. */
const removedVariables = ["ETCD_CA_FILE", "ETCD_PEER_CA_FILE"];

/** Returns why an unknown top-level key is rejected, or undefined when it may be ignored. */
export function unknownKeyError(key: string, value: YamlValue): string | undefined {
  const name = key
    .replaceAll(/([a-z])([A-Z])/g, "$1-$2")
    .replaceAll(/[_ .]/g, "-")
    .toLowerCase();
  const path = sectionKeyPaths.get(name);
  if (path !== undefined) return `use ${path} instead`;
  const meant = closest(name, sensitiveNames);
  if (meant !== undefined) return `did you mean "${meant}"?`;
  // A value with a YAML anchor only exists to be referenced elsewhere in the file.
  if (value.isAnchored) return undefined;
  if (sensitive.test(name)) return "there is no such key";
  if (value.kind !== "mapping") return undefined;
  const inner = [...value.entries.keys()].find((inside) => sensitive.test(inside));
  return inner === undefined ? undefined : `"${inner}" has no effect inside it`;
}

/** Matches the variables that Kubernetes sets in every container for each Service, regardless of its name. */
const serviceVariable = /_(SERVICE_HOST|SERVICE_PORT(_.*)?|PORT(_\d+_(TCP|UDP|SCTP).*)?)$/;

/** Returns the variable that the user probably meant, or undefined when the unknown one may be ignored. */
export function intendedVariable(variable: string): string | undefined {
  if (serviceVariable.test(variable)) return undefined;
  if (removedVariables.includes(variable)) return variable.replace("CA_FILE", "TRUSTED_CA_FILE");
  return closest(variable, sensitiveNames.map(environmentName));
}
