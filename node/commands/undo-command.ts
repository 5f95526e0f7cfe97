// The command `etcdlike undo`: it finds the old state, prints the plan, asks, and applies it.

import { tmpdir } from "node:os";
import { createInterface } from "node:readline";
import { spanOfPrefix } from "../common/etcd-client/key-pages.ts";
import { firstResponding } from "../common/etcd-client/member-client.ts";
import { successor } from "../lib/bytes.ts";
import { keyOfText, keyText } from "../lib/text/key-text.ts";
import { plainLine } from "../lib/text/plain-text.ts";
import { Archive } from "../tools/archive/archive.ts";
import { timeText } from "../tools/archive/overview.ts";
import type { Target } from "../tools/archive/points.ts";
import { parseFolder } from "../tools/object-store/location.ts";
import { openStore } from "../tools/object-store/open-store.ts";
import { applyUndo, keysInCluster, type Outcome, planUndo, revisionIfKept } from "../tools/undo/undo.ts";
import { type Past, type PastOptions, withPast } from "../tools/undo/undo-past.ts";
import { UndoPlan } from "../tools/undo/undo-plan.ts";
import { clusterOf, targetOf, undoFlags, undoUsage } from "./archive-flags.ts";
import { serverOf } from "./backup-flags.ts";
import { type OfflineArguments, OfflineUsageError, readOfflineArguments } from "./offline-flags.ts";
import { identitiesOf } from "./packing-flags.ts";
import type { CommandResult } from "./snapshot-command.ts";
import { failureOf, inWorkspace, type Terminal } from "./terminal.ts";

const exitCodes = { done: 0, notConfirmed: 1, keysLeftAlone: 3 } as const;
const keyFlagText =
  "beside --prefix, --key is the private key for --cert; without --prefix, it is the key to put back, and the private key is --key-file";
const leaseGoneText = "its lease no longer exists";

interface Undo extends PastOptions {
  readonly given: OfflineArguments;
  readonly terminal: Terminal;
}

/** `argv` holds the arguments after the word "undo". */
export async function runUndo(argv: readonly string[], terminal: Terminal): Promise<CommandResult> {
  try {
    const given = readOfflineArguments(argv, undoFlags);
    const target = checkedTarget(given);
    // Beside --prefix, --key is the private key of the client certificate, as in etcdctl.
    const isOneKey = !given.has("prefix");
    const textOf = (name: string) => (isOneKey && name === "key" ? "" : given.text(name));
    const cluster = clusterOf({ ...given, text: textOf }, terminal.environment);
    const { certFile, keyFile } = cluster.access.tls ?? {};
    if (given.has("key") && (certFile === undefined) !== (keyFile === undefined))
      throw new OfflineUsageError(keyFlagText);
    const key = keyOfText(given.text("key"));
    const span = isOneKey
      ? { start: key, end: successor(key) }
      : spanOfPrefix(keyOfText(given.text("prefix")));
    const sources = {
      archive: given.has("archive")
        ? new Archive(await openStore(parseFolder(given.text("archive"), serverOf(given))))
        : undefined,
      snapshotPath: given.has("snapshot") ? given.text("snapshot") : undefined,
      allowsOtherCluster: given.isSet("allow-other-cluster"),
    };
    const identities = identitiesOf(given, terminal.environment);
    const { client } = await firstResponding(cluster, (one) => revisionIfKept(one, span, 0));
    try {
      const parent = given.text("scratch-dir") || tmpdir();
      return await inWorkspace({ parent, identities, terminal }, (workspace) =>
        undo({ given, terminal, cluster, client, span, target, workspace, ...sources }),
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
  if (!given.has("prefix") && given.text("key") === "") fail("--prefix is required, or --key with a key");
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
        terminal.write(1, `skip    ${keyText(kv.key)} (${reasonOf(outcome)})\n`);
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

function reasonOf(outcome: Exclude<Outcome, "done">): string {
  if (typeof outcome !== "string") return `it cannot be written: ${plainLine(outcome.details)}`;
  return outcome === "leaseGone" ? leaseGoneText : "it has changed since the preview";
}

async function fillPlan(
  plan: UndoPlan,
  past: Past,
  { client, span, terminal, workspace }: Undo,
): Promise<void> {
  const revision = (await revisionIfKept(client, span, 0)) ?? 0;
  const time = past.timeMs === undefined ? "an unknown time" : `or before ${timeText(past.timeMs)}`;
  terminal.write(
    1,
    `Comparing revision ${past.revision}, from ${past.source}, with the current revision ${revision}.\n` +
      `Revision ${past.revision} was written at ${time}.\n`,
  );
  const present = keysInCluster(client, span, revision);
  for await (const step of planUndo({ past: past.keys, present }, client, past.checkPair)) {
    plan.add(step);
    workspace.onProgress(`compared the keys up to ${keyText(step.kv.key)}`);
  }
}

async function isConfirmed({ write }: Terminal): Promise<boolean> {
  write(2, "Apply these changes? [y/N] ");
  for await (const line of createInterface({ input: process.stdin, terminal: false }))
    return /^y(es)?$/i.test(line.trim());
  write(2, "\n");
  return false;
}
