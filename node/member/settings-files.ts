// Opens the files whose settings can change while a member runs.

import type { MemberConfig } from "../config/member-config.ts";
import { parsePrefixQuotas } from "../config/prefix-quotas.ts";
import { ConfigError } from "../config/sources.ts";
import { textOf } from "../lib/bytes.ts";
import { ReloadedFile } from "./reloaded-file.ts";

/** Throws ConfigError if a file cannot be read or is invalid. */
export function openSettingsFiles({ prefixQuotaFile, leaderPriorityFile, leaderPriority }: MemberConfig) {
  const open = <T>(flag: string, path: string, parse: (bytes: Uint8Array) => T) =>
    path === "" ? undefined : new ReloadedFile(flag, path, parse);
  return {
    quotas: open("prefix-quota-file", prefixQuotaFile, parsePrefixQuotas),
    priority: open("leader-priority-file", leaderPriorityFile, (bytes) => {
      const text = textOf(bytes).trim();
      if (/^\d{0,9}$/.test(text)) return text === "" ? leaderPriority : Number(text);
      throw new ConfigError(`invalid priority ${JSON.stringify(text.slice(0, 40))}: expected 0 to 999999999`);
    }),
  };
}
