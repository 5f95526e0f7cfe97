// The commands `etcdlike archive run|status|log|restore|verify|rehearse|bootstrap|delete`.

import { randomBytes } from "node:crypto";
import { createReadStream, existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { MemberClient } from "../common/etcd-client/member-client.ts";
import { keyOfText } from "../lib/text/key-text.ts";
import { plainLine } from "../lib/text/plain-text.ts";
import { realClock } from "../observe/real-clock.ts";
import { Archive } from "../tools/archive/archive.ts";
import { Archiver } from "../tools/archive/archiver.ts";
import { listChanges } from "../tools/archive/changes.ts";
import { ArchiveError } from "../tools/archive/format.ts";
import {
  damageOf,
  highestRevisionOf,
  isUnhealed,
  type Overview,
  overviewOf,
  rowsOf,
  timeText,
} from "../tools/archive/overview.ts";
import { findPoint, notHeld, type Target } from "../tools/archive/points.ts";
import { rehearse } from "../tools/archive/rehearse.ts";
import type { Workspace } from "../tools/archive/replay.ts";
import { countKeys, type Reached, restoreOnTrial, restoreToSnapshot } from "../tools/archive/restore.ts";
import { deleteRanges } from "../tools/archive/retention.ts";
import { serveStatus } from "../tools/archive/status-server.ts";
import { clockToleranceMs } from "../tools/archive/time.ts";
import { checkKeys, verifyArchive } from "../tools/archive/verify.ts";
import { checkRestore, nearestDirectory, restoreSnapshot } from "../tools/datadir/snapshot-restore.ts";
import { FileStore } from "../tools/object-store/file-store.ts";
import { parseFolder, uriOf } from "../tools/object-store/location.ts";
import { openStore } from "../tools/object-store/open-store.ts";
import { digestOf } from "../tools/snapshot/digest.ts";
import { formFirstMember } from "../tools/snapshot/first-member.ts";
import {
  adoptedClusterOf,
  archiveFlags,
  archiveUsage,
  clusterOf,
  listenAddressOf,
  targetOf,
} from "./archive-flags.ts";
import { changeHeading, changeJson, changeLine, statusJson, statusText } from "./archive-output.ts";
import { newMemberOf, reported, reportedFailure } from "./backup-command.ts";
import { count, formatOf, type Inputs, loginOf, onlyArgument, readInputs, serverOf } from "./backup-flags.ts";
import { OfflineUsageError } from "./offline-flags.ts";
import { packingOf } from "./packing-flags.ts";
import { type CommandResult, restoreOptionsOf } from "./snapshot-command.ts";
import { failureOf, inWorkspace, progressOn, type Terminal } from "./terminal.ts";
import { durationOf, timeOf } from "./times.ts";

/** After a signal, the archiver may take this long to store what it holds. Kubernetes waits for 30 s. */
const shutdownMs = 20_000;

interface Context {
  readonly given: Inputs;
  readonly terminal: Terminal;
  readonly archive: Archive;
  readonly uri: string;
}

type Word = keyof typeof archiveFlags;

const commands: Readonly<Record<Word, (context: Context) => Promise<CommandResult>>> = {
  run,
  status,
  log,
  restore,
  verify,
  rehearse: (context) => withResult(context, runRehearsal),
  bootstrap: (context) => withResult(context, bootstrap),
  delete: deleteTimeline,
};

/** `argv` holds the arguments after the word "archive". */
export async function runArchiveCommand(argv: readonly string[], terminal: Terminal): Promise<CommandResult> {
  const [word = "help", ...rest] = argv;
  try {
    if (!Object.hasOwn(commands, word)) {
      const wantsHelp = ["help", "-h", "--help"].includes(word);
      throw new OfflineUsageError(`unknown command "${word}" for "etcdlike archive"`, wantsHelp);
    }
    const given = readInputs(rest, terminal.environment, archiveFlags[word as Word]);
    const location = parseFolder(onlyArgument(given, "LOCATION"), serverOf(given));
    const archive = new Archive(await openStore(location));
    return await commands[word as Word]({ given, terminal, archive, uri: uriOf(location) });
  } catch (error) {
    return failureOf(error, archiveUsage);
  }
}

const printed = (stdout: string): CommandResult => ({ exitCode: 0, stdout, stderr: "" });

function withProblems(stdout: string, problems: readonly string[]): CommandResult {
  const stderr = problems.map((problem) => `Error: ${plainLine(problem)}\n`).join("");
  return { exitCode: problems.length === 0 ? 0 : 1, stdout, stderr };
}

async function run({ given, terminal, archive }: Context): Promise<CommandResult> {
  const { log, environment } = terminal;
  const cluster = clusterOf(given, environment);
  // A malformed endpoint or an unreadable certificate is an error now, not something to retry.
  for (const endpoint of cluster.endpoints) new MemberClient(endpoint, cluster.access).close();
  const ending = Promise.withResolvers<Error | undefined>();
  const archiver = new Archiver({
    archive,
    endpoints: cluster.endpoints,
    connect: (endpoint) => new MemberClient(endpoint, cluster.access),
    adoptedCluster: adoptedClusterOf(given, environment),
    time: { ...realClock, wallMs: Date.now },
    newId: () => randomBytes(16).toString("hex"),
    packing: await packingOf(given, log),
    windowMs: durationOf(given, "window", 1_000),
    baseIntervalMs: durationOf(given, "base-interval", 1_000),
    segmentIntervalMs: durationOf(given, "segment-interval", 100),
    log,
    onRejected: ending.resolve,
  });
  const address = listenAddressOf(given);
  if (address !== undefined) await serveStatus(address, () => archiver.state);
  const stopping = new AbortController();
  for (const signal of ["SIGTERM", "SIGINT"]) process.on(signal, () => ending.resolve(undefined));
  const givenUp = ending.promise.then(async () => {
    log.info("stopping; storing the remaining entries");
    stopping.abort();
    await sleep(shutdownMs);
    return new Error(`the remaining entries were not stored within ${shutdownMs / 1000} s`);
  });
  const unfinished = await Promise.race([archiver.run(stopping.signal), givenUp]);
  const error = (await ending.promise) ?? unfinished;
  return error === undefined ? printed("") : reportedFailure(error, "");
}

/** Damage that a later base snapshot has healed is a warning, unless --check is set. */
async function status({ given, archive, uri }: Context): Promise<CommandResult> {
  const format = formatOf(given);
  const overview = await overviewOf(archive);
  const all = damageOf(overview);
  const newest = overview.ranges.at(-1);
  if (newest === undefined || rowsOf(overview.ranges).length === 0)
    return withProblems("", [...all, `there is no archive with a base snapshot at ${uri}`]);
  const healed = overview.ranges
    .flatMap((range) =>
      range.damage.filter(
        (one) => one.sequence !== undefined && (range !== newest || !isUnhealed(range, one)),
      ),
    )
    .map(({ text }) => text)
    .filter(() => !given.isSet("check"));
  const identities = given.identities();
  const errors = [
    ...all.filter((text) => !healed.includes(text)),
    ...(newest.bases.length === 0 ? [`range ${newest.record.number} has no base snapshot yet`] : []),
    ...(identities.length === 0 ? [] : await checkKeys(archive, overview, identities)),
    ...stalenessOf(given, overview),
  ];
  const result = withProblems(
    format === "json" ? statusJson(overview, [...healed, ...errors]) : statusText(overview),
    errors,
  );
  return {
    ...result,
    stderr: healed.map((text) => `Warning: ${plainLine(text)}\n`).join("") + result.stderr,
  };
}

/** With --check, returns why the end of the archive is not known to be recent. */
function stalenessOf(given: Inputs, { ranges }: Overview): readonly string[] {
  const [maxLagMs, end] = [durationOf(given, "max-lag", 1_000), rowsOf(ranges).at(-1)];
  if (!given.isSet("check") || end === undefined) return [];
  const lagMs = Date.now() - end.last.timeMs;
  const time = timeText(end.last.timeMs);
  if (lagMs > maxLagMs)
    return [`the archive is stale: it ends at ${time}, more than ${given.text("max-lag")} ago`];
  return lagMs < -clockToleranceMs || end.period.skewMs !== 0
    ? [`the archive ends at ${time}, by a clock that is wrong`]
    : [];
}

async function deleteTimeline({ given, archive }: Context): Promise<CommandResult> {
  const timeline = count(given, "timeline");
  if (timeline === undefined) throw new OfflineUsageError("--timeline is required");
  const overview = await overviewOf(archive);
  const ranges = overview.ranges.filter(({ record }) => record.timeline === timeline);
  if (ranges.length === 0) throw notHeld(overview, { kind: "latest", timeline });
  if (!overview.ranges.some((range) => range.spans.length > 0 && !ranges.includes(range)))
    throw new Error(`not deleting timeline ${timeline}, because no other timeline can be restored`);
  const table = statusText({ ...overview, ranges });
  if (!given.isSet("yes"))
    return withProblems(table, ["nothing was deleted: pass --yes to delete this timeline"]);
  return printed(
    `${table}Deleted timeline ${timeline}, with ${await deleteRanges(archive, ranges)} files.\n`,
  );
}

async function verify({ given, terminal, archive }: Context): Promise<CommandResult> {
  const options = { identities: given.identities(), onProgress: progressOn(terminal) };
  const { baseCount, segmentCount, problems } = await verifyArchive(archive, options);
  const verdict = problems.length === 0 ? "the archive is intact" : "the archive is damaged";
  return withProblems(
    `Checked ${baseCount} base snapshots and ${segmentCount} segments: ${verdict}.\n`,
    problems,
  );
}

async function log(context: Context): Promise<CommandResult> {
  const { given, terminal, archive } = context;
  const isJson = formatOf(given) === "json";
  const filter = {
    prefix: keyOfText(given.text("prefix")),
    sinceMs: timeOf(given, "since") ?? 0,
    untilMs: timeOf(given, "until") ?? Number.POSITIVE_INFINITY,
    timeline: count(given, "timeline"),
  };
  let heading = isJson ? "" : changeHeading;
  await inWorkspace(workplaceOf(context, tmpdir()), (workspace) =>
    listChanges({ archive, workspace }, filter, (change) => {
      terminal.write(1, heading + (isJson ? changeJson(change) : changeLine(change)));
      heading = "";
    }),
  );
  return printed(heading);
}

function workplaceOf({ given, terminal }: Context, fallback: string) {
  const parent = given.text("scratch-dir") || fallback;
  return { parent, identities: given.identities(), terminal };
}

/** The output is created only after the whole replay has succeeded. */
async function restore(context: Context): Promise<CommandResult> {
  const { given, terminal, archive } = context;
  const target = targetOf(given);
  const out = given.text("out");
  const misplaced = ["data-dir", "wal-dir", "bump-revision", "root-password-file"].find((name) =>
    given.has(name),
  );
  if (out !== "" && misplaced !== undefined)
    throw new OfflineUsageError(`--out and --${misplaced} exclude each other`);
  const options = out === "" ? restoreOptionsOf(given, terminal.log) : undefined;
  if (options !== undefined) await checkRestore(options);
  // Members that are restored one after another would have different data.
  if (new Set(options?.initialCluster.map(({ name }) => name)).size > 1) {
    const advice = "every member must be restored to the same revision, so name it with --to-revision";
    if (/ago\s*$/i.test(given.text("to-time")))
      throw new OfflineUsageError(`--to-time is relative, but ${advice}`);
    if (target.kind === "latest")
      terminal.write(
        2,
        `Warning: if the archiver is still running, the latest state can change: ${advice}\n`,
      );
  }
  if (existsSync(out)) throw new Error(`${out} exists`);
  const overview = await overviewOf(archive);
  const output = options?.dataDir ?? out;
  const workplace = workplaceOf(context, nearestDirectory(dirname(resolve(output))));
  return inWorkspace(workplace, async (workspace) => {
    const restoring = await restoringOf({ archive, overview, workspace }, target);
    const { path, revision, timeline } = await restoreToSnapshot(restoring);
    const missing = highestRevisionOf(overview) - revision;
    if (options !== undefined && options.bumpRevision > 0 && options.bumpRevision <= missing) {
      const advice = `Clients that have seen it will miss changes; restore again with a --bump-revision well above ${missing}`;
      terminal.write(
        2,
        `Warning: the cluster has already been at revision ${revision + missing}. ${advice}\n`,
      );
    }
    if (options !== undefined) await restoreSnapshot({ ...options, path, range: restoring.point.range.id });
    else if (!(await new FileStore(out).write(createReadStream(path, { highWaterMark: 1 << 20 }))))
      throw new Error(`${out} exists`);
    return printed(`Restored revision ${revision} of timeline ${timeline} to ${plainLine(output)}\n`);
  });
}

async function restoringOf(
  {
    archive,
    overview,
    workspace,
  }: { readonly archive: Archive; readonly overview: Overview; readonly workspace: Workspace },
  target: Target,
) {
  const point = await findPoint(archive, target, {
    overview,
    countKeys: (one) => countKeys({ archive, point: one, workspace }),
  });
  return { archive, point, workspace };
}

type Result = Readonly<Record<string, unknown>>;

/** Reports as the agent's snapshot commands do, for the operator. */
async function withResult(
  context: Context,
  work: (context: Context) => Promise<Result>,
): Promise<CommandResult> {
  const resultFile = context.given.text("result-file");
  try {
    const result = await work(context);
    const isNegative = Object(result["verification"]).isSound === false && context.given.isSet("check");
    return reported(result, resultFile, isNegative ? 1 : 0);
  } catch (error) {
    if (!(error instanceof Error) || error instanceof OfflineUsageError) throw error;
    return reportedFailure(error, resultFile);
  }
}

/** As with `snapshot verify`, the exit code without --check says whether there is a verdict, and `verification` says which. */
async function runRehearsal(context: Context): Promise<Result> {
  const { given, terminal, archive, uri } = context;
  const target = targetOf(given);
  const isLatest = target.kind === "latest" && target.timeline === undefined;
  if (given.has("endpoints") && !isLatest)
    throw new OfflineUsageError(
      "--endpoints compares the cluster's current revision, so it excludes a target",
    );
  const isCompared =
    given.has("endpoints") || (isLatest && Boolean(terminal.environment["ETCDCTL_ENDPOINTS"]));
  const cluster = isCompared ? clusterOf(given, terminal.environment) : undefined;
  const loginCheck = given.isSet("check-login") ? { login: loginOf(given) } : undefined;
  try {
    const overview = await overviewOf(archive);
    const [stale] = isLatest && !isCompared ? stalenessOf(given, overview) : [];
    if (stale !== undefined) throw new ArchiveError(stale);
    const [damage] = given.isSet("check") ? damageOf(overview) : [];
    if (damage !== undefined) throw new ArchiveError(damage);
    const restored = await inWorkspace(workplaceOf(context, tmpdir()), async (workspace) =>
      cluster === undefined
        ? restoreOnTrial(await restoringOf({ archive, overview, workspace }, target), { loginCheck })
        : rehearse(archive, cluster, workspace),
    );
    const highestRevision = Math.max(restored.revision, highestRevisionOf(overview));
    return { archive: { uri }, verification: { isSound: true, ...restored, highestRevision, isCompared } };
  } catch (error) {
    if (!(error instanceof ArchiveError)) throw error;
    const message = error.message.slice(0, 2_000);
    return { archive: { uri }, verification: { isSound: false, reason: "NotRestorable", message } };
  }
}

async function bootstrap({ given, terminal, archive, uri }: Context): Promise<Result> {
  const target = targetOf(given);
  let reached: Reached | undefined;
  const member = newMemberOf(given, terminal.log);
  const isFromHighest =
    given.isSet("bump-from-highest") || terminal.environment["ETCDLIKE_BUMP_FROM_HIGHEST"] === "true";
  const result = await formFirstMember(member, async (directory) => {
    const workspace = { directory, identities: given.identities(), onProgress: progressOn(terminal) };
    const overview = await overviewOf(archive);
    const restoring = await restoringOf({ archive, overview, workspace }, target);
    const { path, ...rest } = await restoreToSnapshot(restoring);
    reached = rest;
    const more =
      isFromHighest && member.bumpRevision > 0 ? Math.max(0, highestRevisionOf(overview) - rest.revision) : 0;
    return {
      path,
      overrides: { range: restoring.point.range.id, bumpRevision: member.bumpRevision + more },
      digest: await digestOf(createReadStream(path, { highWaterMark: 1 << 20 })),
      hashCheck: "required",
    };
  });
  return { ...result, ...(reached && { archive: { uri, ...reached } }) };
}
