// Opens the files whose settings can change while a member runs.

import type { MemberConfig } from "../config/member-config.ts";
import { parsePrefixQuotas, warnOfLostLimits } from "../config/prefix-quotas.ts";
import { ConfigError } from "../config/sources.ts";
import type { PrefixQuota } from "../lib/prefix-quota.ts";
import { decodeText } from "../lib/text/text-file.ts";
import { type Parse, ReloadedFile } from "./reloaded-file.ts";

/** The operator mounts this file into every Pod, and leaves it empty while the cluster has no quotas. */
const operatorQuotaFile = "/etc/etcdlike-settings/prefix-quotas";

type Settings = Pick<MemberConfig, "prefixQuotaFile" | "leaderPriorityFile" | "leaderPriority">;

/** Throws ConfigError if a file cannot be read or is invalid. */
export function openSettingsFiles({ prefixQuotaFile, leaderPriorityFile, leaderPriority }: Settings) {
  const open = <T>(flag: string, path: string, parse: Parse<T>) =>
    path === "" ? undefined : new ReloadedFile(flag, path, parse);
  return {
    quotas: open<PrefixQuota[]>("prefix-quota-file", prefixQuotaFile, (bytes, warn, previous = []) => {
      const isUnset = bytes.length === 0 && prefixQuotaFile === operatorQuotaFile;
      const quotas = isUnset ? [] : parsePrefixQuotas(bytes, warn);
      warnOfLostLimits(previous, quotas, warn);
      return quotas;
    }),
    priority: open<number>("leader-priority-file", leaderPriorityFile, (bytes) => {
      const text = decodeText(bytes).trim();
      if (/^\d{0,9}$/.test(text)) return text === "" ? leaderPriority : Number(text);
      throw new ConfigError(`invalid priority ${JSON.stringify(text.slice(0, 40))}: expected 0 to 999999999`);
    }),
  };
}
