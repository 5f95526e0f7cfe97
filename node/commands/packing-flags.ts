// The flags for compression and encryption, which snapshots and archives share.

import { readFileSync } from "node:fs";
import type { Environment } from "../config/sources.ts";
import { checkRecipients, parseIdentities } from "../lib/age.ts";
import type { Logger } from "../lib/log.ts";
import { compressions, type Packing } from "../tools/snapshot/packing.ts";
import { type OfflineArguments, OfflineUsageError } from "./offline-flags.ts";

export const packingFlags = {
  compression: { kind: "string", default: "none" },
  "age-recipient": { kind: "list", default: "" },
} as const;

/** Rejects with an OfflineUsageError. */
export async function packingOf(given: OfflineArguments, log: Logger): Promise<Packing> {
  const compression = compressions.find((one) => one === given.text("compression"));
  if (compression === undefined) {
    throw new OfflineUsageError(
      `--compression must be ${compressions.join(" or ")}, not "${given.text("compression")}"`,
    );
  }
  // An empty value, as from an unset variable, is rejected instead of turning the encryption off.
  const recipients = given.has("age-recipient")
    ? given
        .text("age-recipient")
        .split(",")
        .map((one) => one.trim())
    : [];
  const warnings = await checkRecipients(recipients).catch((error: Error) => {
    throw new OfflineUsageError(error.message);
  });
  for (const warning of warnings) log.warn(warning);
  return { compression, recipients };
}

/** Returns the private keys of --age-identity or ETCDLIKE_AGE_IDENTITY, if any. Throws an Error. */
export function identitiesOf(given: OfflineArguments, environment: Environment = {}): readonly string[] {
  const path = given.text("age-identity");
  if (path !== "") return parseIdentities(readFileSync(path, "utf8"), path);
  const text = environment["ETCDLIKE_AGE_IDENTITY"] ?? "";
  return text === "" ? [] : parseIdentities(text, "ETCDLIKE_AGE_IDENTITY");
}
