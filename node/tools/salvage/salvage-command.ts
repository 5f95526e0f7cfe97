// The command `snapshot salvage`. It writes the recovered store as a snapshot, and keeps that file or restores it.

import { appendFileSync, createReadStream, existsSync, mkdtempSync, realpathSync, rmSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { AuthRecords } from "../../core/auth/auth-records.ts";
import { root } from "../../core/auth/requester.ts";
import { writeBump } from "../../core/mvcc/record-import.ts";
import { dataDirPaths } from "../../storage/data-dir.ts";
import { nodeDisk, withoutSyncs } from "../../storage/disk.ts";
import { type Command, type Context, uintOf } from "../command.ts";
import { writeBuckets, writeNewFile } from "../datadir/export-data-dir.ts";
import { hashRootPassword, setRootPassword } from "../datadir/root-password.ts";
import { nearestDirectory } from "../datadir/snapshot-restore.ts";
import { digestOf } from "../snapshot/digest.ts";
import { bootstrapMember } from "../snapshot/first-member.ts";
import { firstMemberFlags, firstMemberOf, rootPasswordOf } from "../snapshot/flags.ts";
import { inheritanceOfDataDir } from "../snapshot/provenance.ts";
import { type Result, resultFlag, withJsonResult } from "../snapshot/result.ts";
import { legacyFlags } from "../snapshot/stored-commands.ts";
import type { Loss } from "./rebuild.ts";
import { Report } from "./report.ts";
import { withSalvagedStore } from "./salvage.ts";

/** The increase of the revision if writes may be lost. It is above the number of writes that a WAL can have lost. */
const lossBump = 1_000_000_000;

export const salvageCommand: Command = {
  synopsis: "DIR --data-dir DIR --name NAME --initial-advertise-peer-urls URL [flags]",
  summary: "Recovers the data of a stopped member of etcdlike or etcd, whose files may be damaged.",
  details: `Creates the data directory of a single-member cluster, or a snapshot file. Does not modify DIR, and logs everything
that is lost. The result is one line of JSON.`,
  wordCount: [1, 1],
  flags: {
    ...firstMemberFlags,
    "bump-revision": {
      value: "N",
      help: `increase the revision by N (default: ${lossBump} if the member may have had peers, and otherwise 0)`,
    },
    "initial-cluster-state": {
      value: "new|existing",
      help: "for init containers: exit with 0 and do nothing if this is existing, or if --data-dir has a member's data",
    },
    "snapshot-file": {
      value: "FILE",
      help: "write a snapshot for etcd or etcdlike; replaces --data-dir and the member's flags",
    },
    "wal-dir": { value: "DIR", help: "WAL directory of the stopped member (default: member/wal in DIR)" },
    "accept-loss": {
      help: `continue although data is lost, and increase the revision by at least ${lossBump}`,
    },
    ...resultFlag,
  },
  ignores: legacyFlags,
  run: withJsonResult(runSalvage),
};

async function runSalvage(context: Context): Promise<Result> {
  const { given, words } = context;
  const flag = given.oneOf("data-dir", "snapshot-file") ?? "data-dir";
  const [target, from] = [given.required(flag), words[0] ?? ""];
  for (const source of [from, given.value("wal-dir") ?? from]) rejectOverlap({ source, target, flag });
  const report = new Report(context);
  const result = await (flag === "data-dir"
    ? createDataDir(context, report)
    : createFile(context, report, target));
  return { ...result, ...report.fields };
}

async function createDataDir(context: Context, report: Report): Promise<Result> {
  const { given, log } = context;
  const member = { ...firstMemberOf(context), clusterState: given.text("initial-cluster-state") ?? "new" };
  const initialCluster = given.value("initial-cluster")?.split(",") ?? [];
  if (initialCluster.some((one) => !one.startsWith(`${member.name}=`)))
    log.warn(
      "ignoring the other members in --initial-cluster: salvage on one member only, and add the others to it",
    );
  const result = await bootstrapMember(member, async (scratchDir) => {
    const { path, bumpRevision, memberId } = await writeSnapshot(context, report, {
      scratchDir,
      isRestored: true,
    });
    return {
      path,
      digest: await digestOf(createReadStream(path)),
      hashCheck: "skipped",
      overrides: { bumpRevision, ...(await inheritanceOfDataDir(context.words[0] ?? "", memberId, log)) },
    };
  });
  if (result.restored) return result;
  const isOwn = result.reason === "ClusterExists" || existsSync(dataDirPaths(member.dataDir).member);
  const why =
    result.reason === "DataExists"
      ? `--data-dir ${member.dataDir} is not empty`
      : "--initial-cluster-state is not new";
  // An init container runs at every start of its Pod.
  if (!isOwn || !given.has("initial-cluster-state"))
    return { ...result, error: `nothing was salvaged, because ${why}` };
  log.warn(`nothing was salvaged, because ${why}`);
  return result;
}

async function createFile(context: Context, report: Report, target: string): Promise<Result> {
  if (existsSync(target)) throw new Error(`nothing was salvaged, because --snapshot-file ${target} exists`);
  const scratchDir = mkdtempSync(`${target}.salvaging-`);
  try {
    const { path } = await writeSnapshot(context, report, { scratchDir, isRestored: false });
    const file = nodeDisk.open(path, "readOnly");
    nodeDisk.fdatasync(file);
    nodeDisk.close(file);
    nodeDisk.rename(path, target);
    nodeDisk.fsyncDir(dirname(target));
    return { snapshotFile: target, ...(await digestOf(createReadStream(target))) };
  } finally {
    rmSync(scratchDir, { recursive: true, force: true });
  }
}

/** With `isRestored`, the bump and the root password are left to the restore, which records the revision before its bump. */
async function writeSnapshot(
  context: Context,
  report: Report,
  { scratchDir, isRestored }: { readonly scratchDir: string; readonly isRestored: boolean },
) {
  const { given, log, words } = context;
  const [path, password, wantedBump] = [
    join(scratchDir, "snapshot.db"),
    rootPasswordOf(context),
    uintOf(given, "bump-revision"),
  ];
  const options = {
    from: words[0] ?? "",
    walDir: given.value("wal-dir"),
    scratchDir,
    onLoss: (loss: Loss) => report.addLoss(loss),
    onSkip: (basis: string, reason: string) =>
      log.info("a base does not give the exact state", { basis, reason }),
  };
  const outcome = await withSalvagedStore(options, async (salvaged) => {
    const [{ backend, store }, { lost }] = [salvaged.replay, report];
    log.info("read the member's data", {
      basis: salvaged.basis,
      ...salvaged.position,
      "compact-revision": store.compactRevision,
    });
    const mayLackWrites = lost.count > 0 || (salvaged.mayHavePeers && !given.has("bump-revision"));
    const bump = Math.max(wantedBump, mayLackWrites ? lossBump : 0);
    report.addDoubts(salvaged, bump);
    if (lost.count > 0 && !given.isSet("accept-loss")) {
      throw new Error(
        `data is lost (${lost.first.join("; ")}). The log lists all ${lost.count} losses. Nothing was created: ` +
          "use another member or a backup, or accept the loss with --accept-loss (on Kubernetes, survivor.acceptLoss)",
      );
    }
    const auth = new AuthRecords(backend);
    const hasRoot =
      !auth.isEnabled || auth.user(root)?.password.length || auth.user(root)?.options?.noPassword;
    if (lost.count > 0 && !hasRoot && password === undefined)
      throw new Error("the user root is lost: set a new password with --root-password-file");
    if (!isRestored && password !== undefined && !setRootPassword(backend, await hashRootPassword(password)))
      log.warn("the snapshot has no user root, so no password was set");
    if (!isRestored && bump > 0) writeBump(backend, store.currentRevision, bump);
    writeNewFile(withoutSyncs(nodeDisk), path, (file) => writeBuckets(backend, file));
    return { bumpRevision: bump, memberId: salvaged.memberId };
  });
  appendFileSync(path, (await digestOf(createReadStream(path))).sha256, "hex");
  return { path, ...outcome };
}

function rejectOverlap({
  source,
  target,
  flag,
}: Readonly<Record<"source" | "target" | "flag", string>>): void {
  if (!existsSync(source)) return;
  const parent = nearestDirectory(resolve(target));
  const [one, other] = [realpathSync(source), join(realpathSync(parent), relative(parent, resolve(target)))];
  if (`${one}/`.startsWith(`${other}/`) || `${other}/`.startsWith(`${one}/`))
    throw new Error(
      `--${flag} ${target} overlaps with ${source}, which must not change: choose another path`,
    );
}
