// Decides which unknown names are refused, in the configuration file and in the environment. Old files are full of
// unknown names, and etcd ignores them. But a name that says who may connect, or which cluster is joined, must not be
// ignored: whoever wrote it believes that access is restricted.

import { closest } from "../lib/text/closest.ts";
import { fileKeys, placesInSections } from "./file-keys.ts";
import { environmentName, flagTable } from "./flags.ts";
import type { YamlValue } from "./yaml/document.ts";

/** Matches names with a part that is about certificates, permissions or the start of a cluster. */
const telling =
  /(^|-)(tls|ssl|certs?|certificates?|ca|crl|security|auth|allowed|whitelist|allowlist|discovery|cluster)(-|$)/;

/** The known names of that kind; an unknown name may be a misspelling of one of them. */
const guarding = [...fileKeys.keys(), ...flagTable.keys()].filter((name) => telling.test(name));

/** Variables of etcd 2 that restricted access there. */
const removedVariables = ["ETCD_CA_FILE", "ETCD_PEER_CA_FILE"];

/** Returns why an unknown key outside the sections is refused, or undefined when it may be ignored. */
export function keyObjection(key: string, value: YamlValue): string | undefined {
  const name = key
    .replaceAll(/([a-z])([A-Z])/g, "$1-$2")
    .replaceAll(/[_ .]/g, "-")
    .toLowerCase();
  const place = placesInSections.get(name);
  if (place !== undefined) return `use ${place} instead`;
  const meant = closest(name, guarding);
  if (meant !== undefined) return `did you mean "${meant}"?`;
  // A value with an anchor is there for other places of the file to refer to.
  if (value.isAnchored) return undefined;
  if (telling.test(name)) return "there is no such key";
  if (value.kind !== "mapping") return undefined;
  const inner = [...value.entries.keys()].find((inside) => telling.test(inside));
  return inner === undefined ? undefined : `"${inner}" has no effect inside it`;
}

/** Matches the variables that Kubernetes sets in every container for every service, whatever the service is called. */
const ofService = /_(SERVICE_HOST|SERVICE_PORT(_.*)?|PORT(_\d+_(TCP|UDP|SCTP).*)?)$/;

/** Returns the variable that the user probably meant, or undefined when the unknown one may be ignored. */
export function variableObjection(variable: string): string | undefined {
  if (ofService.test(variable)) return undefined;
  if (removedVariables.includes(variable)) return variable.replace("CA_FILE", "TRUSTED_CA_FILE");
  return closest(variable, guarding.map(environmentName));
}
