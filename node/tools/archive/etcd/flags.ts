// The flags of `archive run` for a member of etcd.

import { tmpdir } from "node:os";
import { dirname } from "node:path";
import type { Arguments, Flags } from "../../../common/cli/flags.ts";
import { type ClusterAccess, MemberClient } from "../../../common/etcd-client/member-client.ts";
import { dataDirPaths } from "../../../storage/data-dir.ts";
import { readOrigin } from "../../../storage/origin.ts";
import { fail } from "../../command.ts";
import { createScratchFile } from "../../snapshot/scratch-file.ts";
import { ScratchError } from "../../snapshot/spool.ts";
import type { Time } from "../time.ts";
import { etcdClientOf } from "./etcd-client.ts";
import { EtcdMember } from "./etcd-member.ts";
import { directoryIdOf, walFilesIn } from "./wal-files.ts";

export const etcdFlags: Flags = {
  "etcd-data-dir": {
    value: "DIR",
    help: "read the entries from the WAL of the etcd member with this --data-dir",
  },
  "etcd-wal-dir": { value: "DIR", help: "that member's --wal-dir, if it has one" },
  "scratch-dir": {
    value: "DIR",
    help: "directory that holds a snapshot of etcd until it is uploaded (default: the system's)",
  },
};

/** Returns undefined without --etcd-data-dir. Rejects for flags that do not fit together, and for an unusable --scratch-dir. */
export async function etcdMemberOf(
  given: Arguments,
  { endpoints, access }: ClusterAccess,
  time: Time,
): Promise<EtcdMember | undefined> {
  if (!given.has("etcd-data-dir")) {
    if (given.has("etcd-wal-dir")) fail("--etcd-wal-dir needs --etcd-data-dir");
    return undefined;
  }
  const { member, wal } = dataDirPaths(given.value("etcd-data-dir") ?? fail("--etcd-data-dir is empty"));
  const [endpoint] = endpoints;
  if (endpoint === undefined || endpoints.length > 1)
    fail(`with --etcd-data-dir, --endpoints must name only the member with that directory, not ${endpoints}`);
  const scratchDir = given.value("scratch-dir") ?? tmpdir();
  await checkScratchDir(scratchDir);
  return new EtcdMember({
    endpoint,
    files: walFilesIn(given.value("etcd-wal-dir") ?? wal),
    readOrigin: () => readOrigin(member),
    directoryId: () => directoryIdOf(member),
    dataDirId: () => directoryIdOf(dirname(member)),
    connect: () => etcdClientOf(new MemberClient(endpoint, access), scratchDir),
    time,
  });
}

/** A wrong directory would show only at the next base snapshot. A full one may get space by then. */
async function checkScratchDir(scratchDir: string): Promise<void> {
  try {
    (await createScratchFile(scratchDir)).close();
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    if (code !== "ENOSPC" && code !== "EDQUOT")
      throw new ScratchError([`${scratchDir}: ${message}`], { cause });
  }
}
