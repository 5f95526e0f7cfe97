// The command `etcdlike undo`: it finds the old state, prints the plan, asks, and applies it.

import { tmpdir } from "node:os";
import { createInterface } from "node:readline";
import { Archive } from "../backup/archive/archive.ts";
import { findPoint, type Target, timeText } from "../backup/archive/points.ts";
import { type Replay, type Workspace, withReplay, withStoreOf } from "../backup/archive/replay.ts";
import {
  applyUndo,
  type Keys,
  keysInCluster,
  keysInStore,
  planUndo,
  revisionAt,
  revisionIfKept,
} from "../backup/archive/undo.ts";
import { UndoPlan } from "../backup/archive/undo-plan.ts";
import { parseFolder } from "../backup/location.ts";
import { openStore } from "../backup/open-store.ts";
import { type ClusterAccess, firstResponding, type MemberClient } from "../client/member-client.ts";
import { bytesOfString } from "../lib/text/go-string.ts";
import { keyText } from "../lib/text/key-text.ts";
import { clusterOf, targetOf, undoFlags, undoUsage } from "./archive-flags.ts";
import { serverOf } from "./backup-flags.ts";
import { type OfflineArguments, OfflineUsageError, readOfflineArguments } from "./offline-flags.ts";
import { identitiesOf } from "./packing-flags.ts";
import type { CommandResult } from "./snapshot-command.ts";
import { failureOf, inWorkspace, type Terminal } from "./terminal.ts";

const exitCodes = { done: 0, notConfirmed: 1, keysLeftAlone: 3 } as const;
const leaseGoneText = "its lease no longer exists";

interface Undo {
  readonly given: OfflineArguments;
  readonly terminal: Terminal;
  readonly cluster: ClusterAccess;
  readonly client: MemberClient;
  readonly prefix: Uint8Array;
  readonly target: Target;
  readonly workspace: Workspace;
}

interface Past {
  readonly keys: Keys;
  readonly revision: number;
  readonly source: string;
}

/** `argv` holds the arguments after the word "undo". */
export async function runUndo(argv: readonly string[], terminal: Terminal): Promise<CommandResult> {
  try {
    const given = readOfflineArguments(argv, undoFlags);
    const target = checkedTarget(given);
    const cluster = clusterOf(given, terminal.environment);
    const prefix = bytesOfString(given.text("prefix"));
    const identities = identitiesOf(given, terminal.environment);
    const { client } = await firstResponding(cluster, (one) => revisionIfKept(one, prefix, 0));
    try {
      const parent = given.text("scratch-dir") || tmpdir();
      return await inWorkspace({ parent, identities, terminal }, (workspace) =>
        undo({ given, terminal, cluster, client, prefix, target, workspace }),
      );
    } finally {
      client.close();
    }
  } catch (error) {
    return failureOf(error, undoUsage);
  }
}

function checkedTarget(given: OfflineArguments): Target {
  const fail = (text: string): never => {
    throw new OfflineUsageError(text);
  };
  if (given.positionals.length > 0) fail(`accepts 0 arg(s), received ${given.positionals.length}`);
  if (!given.has("prefix")) fail("--prefix is required");
  if (given.has("archive") && given.has("snapshot")) fail("--archive and --snapshot exclude each other");
  const target = targetOf(given);
  if (target.kind === "latest" && !given.has("snapshot")) fail("--to-time or --to-revision is required");
  if (target.timeline !== undefined && !given.has("archive")) fail("--timeline needs --archive");
  if (target.kind === "time" && target.timeMs > Date.now())
    fail(`--to-time is in the future: ${timeText(target.timeMs)}`);
  return target;
}

async function undo(context: Undo): Promise<CommandResult> {
  const { given, terminal, client, workspace } = context;
  const plan = new UndoPlan(workspace.directory);
  try {
    await withPast(context, (past) => fillPlan(plan, past, context));
    const { create, change, delete: deletions, leaseGone } = plan.counts;
    const total = create + change + deletions;
    for (const { action, kv } of plan.steps()) {
      const line =
        action === "leaseGone"
          ? `skip    ${keyText(kv.key)} (${leaseGoneText})`
          : `${action}  ${keyText(kv.key)}`;
      terminal.write(1, `${line}\n`);
    }
    terminal.write(
      1,
      `${create} to create, ${change} to change, ${deletions} to delete, ${leaseGone} to skip.\n`,
    );
    if (given.isSet("dry-run")) return { exitCode: exitCodes.done, stdout: "", stderr: "" };
    if (total > 0 && !given.isSet("yes") && !(await isConfirmed(terminal))) {
      const stderr = "Nothing was changed. Answer yes, or pass --yes, to apply the changes.\n";
      return { exitCode: exitCodes.notConfirmed, stdout: "", stderr };
    }
    let [done, leftAlone] = [0, leaseGone];
    await applyUndo(plan.steps(), client, ({ kv }, outcome) => {
      if (outcome === "done") workspace.onProgress(`put back ${++done} of ${total} keys`);
      else {
        leftAlone++;
        const reason = outcome === "leaseGone" ? leaseGoneText : "it has changed since the preview";
        terminal.write(1, `skip    ${keyText(kv.key)} (${reason})\n`);
      }
    }).catch((error: Error) => {
      throw new Error(
        `${error.message}. At least ${done} of ${total} keys were put back: run the command again for the rest`,
      );
    });
    const exitCode = leftAlone === 0 ? exitCodes.done : exitCodes.keysLeftAlone;
    return { exitCode, stdout: `Put back ${done} keys, and left ${leftAlone} alone.\n`, stderr: "" };
  } finally {
    plan.close();
  }
}

async function fillPlan(
  plan: UndoPlan,
  past: Past,
  { client, prefix, terminal, workspace }: Undo,
): Promise<void> {
  const revision = (await revisionIfKept(client, prefix, 0)) ?? 0;
  terminal.write(
    1,
    `Comparing revision ${past.revision}, from ${past.source}, with the current revision ${revision}.\n`,
  );
  const present = keysInCluster(client, prefix, revision);
  for await (const step of planUndo({ past: past.keys, present }, client)) {
    plan.add(step);
    workspace.onProgress(`compared the keys up to ${keyText(step.kv.key)}`);
  }
}

/** The cluster's history comes first, unless a timeline is named: the cluster may be on another one. */
async function withPast(context: Undo, use: (past: Past) => Promise<void>): Promise<void> {
  const { given, cluster, client, prefix, target, workspace } = context;
  const revision =
    target.kind === "time"
      ? await revisionAt(cluster, target.timeMs)
      : target.kind === "revision"
        ? target.revision
        : undefined;
  if (
    revision !== undefined &&
    target.timeline === undefined &&
    (await revisionIfKept(client, prefix, revision)) !== undefined
  ) {
    return use({ keys: keysInCluster(client, prefix, revision), revision, source: "the cluster's history" });
  }
  const inStore = ({ backend }: Replay, at: number, source: string) =>
    use({ keys: keysInStore(backend, prefix, at), revision: at, source });
  if (given.has("archive")) {
    const archive = new Archive(await openStore(parseFolder(given.text("archive"), serverOf(given))));
    const point = await findPoint(archive, target);
    const source = `timeline ${point.range.timeline} of the archive`;
    return withReplay({ archive, point, workspace }, (replay) =>
      inStore(replay, replay.store.currentRevision, source),
    );
  }
  if (revision === undefined && target.kind === "time") {
    throw new Error(
      `no member knows its revision at ${timeText(target.timeMs)}: pass --archive, or --to-revision instead`,
    );
  }
  if (!given.has("snapshot")) {
    throw new Error(
      `revision ${revision} is compacted or in the future: pass --archive or --snapshot to read it from a backup`,
    );
  }
  return withStoreOf({ path: given.text("snapshot"), workspace }, (replay) => {
    const { currentRevision, compactRevision } = replay.store;
    const at = revision ?? currentRevision;
    if (at >= compactRevision && at <= currentRevision) return inStore(replay, at, "the snapshot");
    throw new Error(
      `the snapshot has the revisions ${Math.max(1, compactRevision)} to ${currentRevision}, not ${at}`,
    );
  });
}

async function isConfirmed({ write }: Terminal): Promise<boolean> {
  write(2, "Apply these changes? [y/N] ");
  for await (const line of createInterface({ input: process.stdin, terminal: false }))
    return /^y(es)?$/i.test(line.trim());
  write(2, "\n");
  return false;
}
