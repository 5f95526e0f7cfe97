// A running member, and intact backups of each kind, for the tests of the commands' exit codes.

import { randomBytes } from "node:crypto";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MemberClient } from "../../../node/common/etcd-client/member-client.ts";
import { leaseId } from "../../../node/lib/ids.ts";
import { codecs } from "../../../node/wire/codecs.ts";
import { services } from "../../../node/wire/services.ts";
import { type Member, start } from "../../tools/member.ts";
import { freePort } from "../../tools/ports.ts";
import { mustRun, put, stopArchiver, untilArchived } from "../archive/support.ts";
import { startCommand } from "../support/command.ts";

export async function createFixtures() {
  const root = mkdtempSync(join(tmpdir(), "etcdlike-fixtures-"));
  const paths = {
    /** The directory of a stopped member. */
    dataDir: join(root, "data"),
    auditLog: join(root, "audit.log"),
    snapshot: join(root, "snapshots", "a.db"),
    archive: join(root, "archive"),
    /** A copy of `archive` with a second timeline, which has a gap. */
    forkedArchive: join(root, "forked"),
  };
  const flags = [`--audit-log-output=${paths.auditLog}`, "--audit-log-prefixes=app/"];
  const first = await start({ kind: "etcdlike", dataDir: paths.dataDir, flags });
  await fill(first, paths.archive);
  const leasedRevision = await putAndRevoke(first, "app/leased");
  await mustRun([
    "snapshot",
    "upload",
    paths.snapshot,
    "--endpoints",
    first.clientUrl,
    "--scratch-dir",
    root,
  ]);
  await first.stop();
  cpSync(paths.archive, paths.forkedArchive, { recursive: true });
  await fork(paths.forkedArchive, join(root, "restored"));
  const dataDir = join(root, "running");
  cpSync(paths.dataDir, dataDir, { recursive: true });
  const member = await start({ kind: "etcdlike", dataDir, ports: first.ports });
  return {
    ...paths,
    member,
    /** At this revision, the key app/leased had a lease that is gone now. */
    leasedRevision,
    closedUrl: `http://127.0.0.1:${await freePort()}`,
    async remove(): Promise<void> {
      await member.stop();
      rmSync(root, { recursive: true });
    },
  };
}

function clientOf({ clientUrl }: Member): MemberClient & Disposable {
  const client = new MemberClient(clientUrl, { tls: undefined, login: undefined });
  return Object.assign(client, { [Symbol.dispose]: () => client.close() });
}

/** Writes 2 MB into the base snapshot, and then a few segments. */
async function fill(member: Member, archive: string): Promise<void> {
  using client = clientOf(member);
  for (let i = 0; i < 4; i++) await put(client, `large/${i}`, randomBytes(250_000).toString("hex"));
  await archiveKeys(member, archive, ["app/0", "app/1", "app/2"]);
}

async function putAndRevoke(member: Member, key: string): Promise<number> {
  using client = clientOf(member);
  const id = leaseId(1n);
  await client.call(services.lease.leaseGrant, codecs.LeaseGrantRequest.create({ ID: id, TTL: 600 }));
  const revision = await put(client, key, "1", { lease: id });
  await client.call(services.lease.leaseRevoke, { ID: id });
  return revision;
}

/** Archives a restored cluster, which then writes more than its WAL keeps while no archiver runs. */
async function fork(archive: string, dataDir: string): Promise<void> {
  await mustRun(["archive", "restore", archive, "--data-dir", dataDir]);
  const flags = ["--snapshot-count=20", "--snapshot-catchup-entries=5", "--wal-segment-bytes=65536"];
  const member = await start({ kind: "etcdlike", dataDir, flags });
  await archiveKeys(member, archive, ["app/forked"]);
  using client = clientOf(member);
  for (let i = 0; i < 150; i++) await put(client, "missed", "x".repeat(10_000));
  await archiveKeys(member, archive, ["app/after-gap"]);
  await member.stop();
}

/** Runs an archiver while each key is written into a segment of its own. */
async function archiveKeys(member: Member, archive: string, keys: readonly string[]): Promise<void> {
  using client = clientOf(member);
  const archiver = startCommand([
    "archive",
    "run",
    archive,
    `--endpoints=${member.clientUrl}`,
    "--segment-interval=200ms",
  ]);
  await archiver.printed("stored a base snapshot");
  for (const key of keys) await untilArchived([archive], await put(client, key, "1"));
  await stopArchiver(archiver);
}
