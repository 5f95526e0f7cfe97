// The flags of `archive run` for a member of etcd.

import { tmpdir } from "node:os";
import type { Arguments, Flags } from "../../../common/cli/flags.ts";
import { type ClusterAccess, MemberClient } from "../../../common/etcd-client/member-client.ts";
import { dataDirPaths } from "../../../storage/data-dir.ts";
import { readOrigin } from "../../../storage/origin.ts";
import { fail } from "../../command.ts";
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

/** Returns undefined without --etcd-data-dir. Throws UsageError for flags that do not fit together. */
export function etcdMemberOf(
  given: Arguments,
  { endpoints, access }: ClusterAccess,
  time: Time,
): EtcdMember | undefined {
  if (!given.has("etcd-data-dir")) {
    if (given.has("etcd-wal-dir")) fail("--etcd-wal-dir needs --etcd-data-dir");
    return undefined;
  }
  const { member, wal } = dataDirPaths(given.value("etcd-data-dir") ?? fail("--etcd-data-dir is empty"));
  const [endpoint] = endpoints;
  if (endpoint === undefined || endpoints.length > 1)
    fail(`with --etcd-data-dir, --endpoints must name only the member with that directory, not ${endpoints}`);
  const scratchDir = given.value("scratch-dir") ?? tmpdir();
  return new EtcdMember({
    endpoint,
    files: walFilesIn(given.value("etcd-wal-dir") ?? wal),
    readOrigin: () => readOrigin(member),
    directoryId: () => directoryIdOf(member),
    connect: () => etcdClientOf(new MemberClient(endpoint, access), scratchDir),
    time,
  });
}
