// The command `etcdlike undo`: it finds the old state, prints the plan, asks for confirmation, and applies the plan.

import { createInterface } from "node:readline";
import type { Arguments } from "../../common/cli/flags.ts";
import { spanOfPrefix } from "../../common/etcd-client/key-pages.ts";
import { firstResponding } from "../../common/etcd-client/member-client.ts";
import { successor } from "../../lib/bytes.ts";
import { keyOfText, keyText } from "../../lib/text/key-text.ts";
import { plainLine } from "../../lib/text/plain-text.ts";
import { Archive } from "../archive/archive.ts";
import { targetFlags, targetOf } from "../archive/flags.ts";
import { timeText } from "../archive/overview.ts";
import type { Target } from "../archive/points.ts";
import { withWorkspace, workspaceFlags } from "../archive/workspace.ts";
import { type Command, type CommandResult, type Context, fail, type Terminal } from "../command.ts";
import { connectionFlags, connectionOf, rejectSeparateClusters, withMembers } from "../connection.ts";
import { serverOf, storageFlags } from "../object-store/flags.ts";
import { openStore, parseDir } from "../object-store/location.ts";
import { applyUndo, keysInCluster, type Outcome, planUndo, tryReadAt } from "./undo.ts";
import { type OldState, type OldStateOptions, withOldState } from "./undo-past.ts";
import { UndoPlan } from "./undo-plan.ts";

const exitCodes = { done: 0, notConfirmed: 1, keysSkipped: 3 } as const;
const keyFlagText =
  "beside --prefix, --key is the private key for --cert; without --prefix, it is the key to put back, and the private key is --key-file";
const leaseGoneText = "its lease no longer exists";

interface Undo extends OldStateOptions {
  readonly given: Arguments;
  readonly terminal: Terminal;
}

export const undoCommand: Command = {
  synopsis: "(--prefix PREFIX | --key KEY) (--to-time TIME | --to-revision N) --endpoints URL,... [flags]",
  summary: "Puts keys back as they were, with ordinary writes to a running cluster of etcdlike or etcd.",
  details: `Prints what it would create, change and delete, and asks for confirmation. Keys that change in the meantime, whose lease no
longer exists, or that cannot be written are reported and left alone; the exit code is then 3. An interrupted run can be repeated.

The old values come from the cluster's own history. If that is compacted, they come from --archive or --snapshot.
In KEY and PREFIX, \\xff stands for a byte, and two backslashes for one.`,
  wordCount: [0, 0],
  flags: {
    prefix: { value: "PREFIX", help: 'the keys to put back; --prefix "" means all keys' },
    ...targetFlags,
    archive: { value: "LOCATION", help: "a continuous archive of the cluster" },
    snapshot: { value: "FILE", help: "a snapshot file of the cluster; its revision is the default target" },
    "allow-other-cluster": { help: "use an archive or snapshot that is not known to come from this cluster" },
    yes: { help: "do not ask for confirmation" },
    "dry-run": { help: "only print what would be done" },
    ...{ ...workspaceFlags, ...storageFlags, ...connectionFlags },
    key: {
      ...connectionFlags["key"],
      value: "KEY|FILE",
      help: "without --prefix, one key to put back; otherwise, and as a variable, the same as --key-file",
    },
  },
  run,
};

async function run(context: Context): Promise<CommandResult> {
  const { given } = context;
  const target = checkedTarget(given);
  // With --prefix, --key is the private key of the client certificate, as in etcdctl.
  const prefix = given.text("prefix");
  const connection = connectionOf(prefix === undefined ? given.without(["key"]) : given);
  const { certFile, keyFile } = connection.access.tls ?? {};
  if (given.has("key") && (certFile === undefined) !== (keyFile === undefined)) fail(keyFlagText);
  const key = keyOfText(given.list("key").at(-1) ?? "");
  const span = prefix === undefined ? { start: key, end: successor(key) } : spanOfPrefix(keyOfText(prefix));
  const dir = given.text("archive");
  const sources = {
    archive: dir === undefined ? undefined : new Archive(await openStore(parseDir(dir, serverOf(given)))),
    snapshotPath: given.text("snapshot"),
    allowsOtherCluster: given.isSet("allow-other-cluster"),
  };
  await rejectSeparateClusters(connection);
  const cluster = await withMembers(context, connection);
  const { client } = await firstResponding(cluster, (one) => tryReadAt(one, span, 0));
  return withWorkspace(context, (workspace) =>
    undo({ given, terminal: context, cluster, client, span, target, workspace, ...sources }),
  ).finally(() => client.close());
}

function checkedTarget(given: Arguments): Target {
  if (!given.has("prefix") && !given.list("key").at(-1)) fail("--prefix is required, or --key with a key");
  given.oneOf("archive", "snapshot");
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
    await withOldState(context, (past) => fillPlan(plan, past, context));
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
    let [done, skipped] = [0, leaseGone];
    await applyUndo(plan.steps(), client, ({ kv }, outcome) => {
      if (outcome === "done") workspace.onProgress(`put back ${++done} of ${total} keys`);
      else {
        skipped++;
        terminal.write(1, `skip    ${keyText(kv.key)} (${reasonOf(outcome)})\n`);
      }
    }).catch((error: Error) => {
      throw new Error(
        `${error.message}. At least ${done} of ${total} keys were put back: run the command again for the rest`,
      );
    });
    const exitCode = skipped === 0 ? exitCodes.done : exitCodes.keysSkipped;
    return { exitCode, stdout: `Put back ${done} keys, and left ${skipped} alone.\n`, stderr: "" };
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
  past: OldState,
  { client, span, terminal, workspace }: Undo,
): Promise<void> {
  const revision = (await tryReadAt(client, span, 0)) ?? 0;
  const time = past.timeMs === undefined ? "an unknown time" : `or before ${timeText(past.timeMs)}`;
  terminal.write(
    1,
    `Comparing revision ${past.revision}, from ${past.source}, with the current revision ${revision}.\n` +
      `Revision ${past.revision} was written at ${time}.\n`,
  );
  const present = keysInCluster(client, span, revision);
  for await (const step of planUndo({ past: past.keys, present }, client, past.checkHistory)) {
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
