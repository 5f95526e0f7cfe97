// The command `snapshot salvage`. It writes the recovered store as a snapshot, and keeps that file or restores it.

import { createReadStream, existsSync, realpathSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { createScratchDir } from "../../lib/files/scratch.ts";
import { handlePendingSignals } from "../../lib/interruption.ts";
import { type Logger, silentLogger } from "../../lib/log.ts";
import { plainLine } from "../../lib/text/plain-text.ts";
import { dataDirPaths } from "../../storage/data-dir.ts";
import { nodeDisk } from "../../storage/disk.ts";
import type { Command, CommandResult, Context } from "../command.ts";
import { nearestDirectory } from "../datadir/snapshot-restore.ts";
import { digestOf } from "../snapshot/digest.ts";
import { bootstrapMember } from "../snapshot/first-member.ts";
import { firstMemberFlags, firstMemberOf } from "../snapshot/flags.ts";
import { inheritanceOfDataDir } from "../snapshot/provenance.ts";
import { type Result, ResultError, resultFlag, withJsonResult } from "../snapshot/result.ts";
import { defaultListPaths, type FindingList, ListFile, listOnStandardError } from "./report/list.ts";
import { Report } from "./report/report.ts";
import { type Summary, summaryText } from "./report/summary.ts";
import { AmbiguityError } from "./salvage.ts";
import { sourcePathOf } from "./source.ts";
import { ConsentError, lossBump, type SalvageContext, writeSnapshot } from "./write-snapshot.ts";

type Target = Summary["target"];

export const salvageCommand: Command = {
  synopsis: "SOURCE --data-dir DIR --name NAME --initial-advertise-peer-urls URL [flags]",
  summary: "Recovers the data of a stopped member of etcdlike or etcd, whose files may be damaged.",
  details: `SOURCE is a data directory, or a copy of etcd's db or a snapshot file, and is not modified. The command creates the
data directory of a single-member cluster, or a snapshot file. On a terminal it prints a short report, and writes the list
of losses to a file. Otherwise the result is one line of JSON, and the list goes to standard error.`,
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
    "wal-dir": { value: "DIR", help: "WAL directory of the stopped member (default: member/wal in SOURCE)" },
    "accept-loss": {
      help: `continue although data is lost, and increase the revision by at least ${lossBump}`,
    },
    base: {
      value: "BASE",
      help: "if the files allow several results, take the one that the error lists as BASE",
    },
    "write-out": {
      value: "text|json",
      short: "w",
      help: "output format (default: text on a terminal, and otherwise json)",
    },
    "report-file": {
      value: "FILE",
      help: "write the list of losses to this new file (default with text: a file beside the result)",
    },
    ...resultFlag,
  },
  run,
};

async function run(context: Context): Promise<CommandResult> {
  const { given, words } = context;
  const flag = given.oneOf("data-dir", "snapshot-file") === "snapshot-file" ? "snapshot-file" : "data-dir";
  given.oneOf("snapshot-file", "start-revision");
  const target: Target = { flag, path: given.required(flag) };
  // Released versions ignored this flag, so any other value means the default.
  const format = given.text("write-out");
  const isText = format === "text" || (format !== "json" && context.isTerminal === true);
  const report = new Report(listOf(context, isText ? defaultListPaths(target.path) : []));
  const notes: string[] = [];
  const salvage = {
    ...context,
    from: sourcePathOf(words[0] ?? ""),
    report,
    log: isText ? loggerInto(notes) : context.log,
  };
  let failure: unknown;
  const printed = await withJsonResult(() =>
    create(salvage, target).catch((error: unknown) => {
      failure = error;
      throw error instanceof AmbiguityError
        ? new ResultError(error.message, { candidates: error.candidates })
        : error;
    }),
  )(context).finally(() => report.list.close());
  return isText ? asText(printed, { report, notes, target, failure }) : printed;
}

function listOf(context: Context, defaultPaths: readonly string[]): FindingList {
  const path = context.given.value("report-file");
  const paths = path === undefined ? defaultPaths : [path];
  return paths.length === 0 ? listOnStandardError(context) : new ListFile(paths);
}

/** Returns a logger that collects the warnings, and drops the rest. */
function loggerInto(notes: string[]): Logger {
  const add = (message: string) => void notes.push(message);
  return { ...silentLogger, warn: add, error: add };
}

interface Ending {
  readonly report: Report;
  readonly notes: readonly string[];
  readonly target: Target;
  readonly failure: unknown;
}

function asText(
  { exitCode, stdout }: CommandResult,
  { report, notes, target, failure }: Ending,
): CommandResult {
  const { findings, list } = report;
  const { error }: { error?: string } = JSON.parse(stdout);
  const needsConsent = failure instanceof ConsentError;
  const stderr = error === undefined || needsConsent ? "" : `Error: ${plainLine(error)}\n`;
  if (findings === undefined)
    return { exitCode, stdout: notes.map((note) => `${plainLine(note)}\n`).join(""), stderr };
  const failed = needsConsent ? "needs consent" : "failed";
  const end = error === undefined ? "created" : failed;
  const warnings = [...report.warnings, ...notes];
  return { exitCode, stdout: summaryText({ findings, warnings, listPath: list.path, target, end }), stderr };
}

async function create(context: SalvageContext, target: Target): Promise<Result> {
  const { given, from, report } = context;
  const reportFile = given.value("report-file");
  if (reportFile !== undefined && existsSync(reportFile))
    throw new Error(`nothing was salvaged, because --report-file ${reportFile} exists`);
  for (const source of [from, given.value("wal-dir") ?? from]) {
    rejectOverlap(source, target);
    if (reportFile !== undefined) rejectOverlap(source, { flag: "report-file", path: reportFile });
  }
  const result = await (target.flag === "data-dir"
    ? createDataDir(context)
    : createFile(context, target.path));
  return { ...result, ...report.fields };
}

async function createDataDir(context: SalvageContext): Promise<Result> {
  const { given, log, from } = context;
  const member = { ...firstMemberOf(context), clusterState: given.text("initial-cluster-state") ?? "new" };
  const initialCluster = given.value("initial-cluster")?.split(",") ?? [];
  if (initialCluster.some((one) => !one.startsWith(`${member.name}=`)))
    log.warn(
      "ignoring the other members in --initial-cluster: salvage on one member only, and add the others to it",
    );
  const result = await bootstrapMember(member, async (scratchDir) => {
    const { path, bumpRevision, memberId } = await writeSnapshot(context, { scratchDir, isRestored: true });
    return {
      path,
      digest: await digestOf(createReadStream(path)),
      hashCheck: "skipped",
      overrides: { bumpRevision, ...(await inheritanceOfDataDir(from, memberId, log)) },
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

async function createFile(context: SalvageContext, target: string): Promise<Result> {
  if (existsSync(target)) throw new Error(`nothing was salvaged, because --snapshot-file ${target} exists`);
  using scratch = createScratchDir(dirname(target));
  const { path } = await writeSnapshot(context, { scratchDir: scratch.path, isRestored: false });
  const file = nodeDisk.open(path, "readOnly");
  nodeDisk.fdatasync(file);
  nodeDisk.close(file);
  await handlePendingSignals();
  nodeDisk.rename(path, target);
  nodeDisk.fsyncDir(dirname(target));
  return { snapshotFile: target, ...(await digestOf(createReadStream(target))) };
}

function rejectOverlap(
  source: string,
  { flag, path }: { readonly flag: string; readonly path: string },
): void {
  if (!existsSync(source)) return;
  const parent = nearestDirectory(resolve(path));
  const read = `${realpathSync(source)}/`;
  const written = `${join(realpathSync(parent), relative(parent, resolve(path)))}/`;
  if (read.startsWith(written) || written.startsWith(read))
    throw new Error(`--${flag} ${path} overlaps with ${source}, which must not change: choose another path`);
}
