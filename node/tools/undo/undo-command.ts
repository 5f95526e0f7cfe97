// The command `etcdlike undo`: it finds the old state, prints the plan, asks for confirmation, and applies the plan.

import { createInterface } from "node:readline";
import type { Arguments } from "../../common/cli/flags.ts";
import { spanOfPrefix } from "../../common/etcd-client/key-pages.ts";
import { firstResponding } from "../../common/etcd-client/member-client.ts";
import { successor } from "../../lib/bytes.ts";
import { bytesOfString } from "../../lib/text/go-string.ts";
import { keyOfText, keyText } from "../../lib/text/key-text.ts";
import { plainLine } from "../../lib/text/plain-text.ts";
import { shellWord } from "../../lib/text/shell-word.ts";
import { targetFlags, targetOf } from "../archive/commands/flags.ts";
import { selectorFlags, selectorOf } from "../archive/commands/selector-flags.ts";
import { pluginCommandOf } from "../archive/commands/undo-advice.ts";
import { withWorkspace, workspaceFlags } from "../archive/commands/workspace.ts";
import { Archive } from "../archive/format/archive.ts";
import { timeText } from "../archive/read/overview.ts";
import type { Target } from "../archive/read/points.ts";
import { type Command, type CommandResult, type Context, fail, type Terminal } from "../command.ts";
import { connectionFlags, connectionOf, rejectSeparateClusters, withMembers } from "../connection.ts";
import { serversOf, storageFlags } from "../object-store/flags.ts";
import { openStore, parseDir } from "../object-store/location.ts";
import { objectFlags, objectPlannerOf } from "./kubernetes/flags.ts";
import { spaceProblemOf } from "./space.ts";
import { planSpan } from "./span-plan.ts";
import { StepFile } from "./step-file.ts";
import { tryReadAt } from "./undo.ts";
import { type OldState, type OldStateOptions, withOldState } from "./undo-past.ts";
import type { PlanInput, UndoPlan } from "./undo-plan.ts";

const exitCodes = { done: 0, notConfirmed: 1, keysSkipped: 3 } as const;
const keyFlagText =
  "beside --prefix, --namespace or --object, --key is the private key for --cert; without them, it is the key to put back, and the private key is --key-file";

interface Undo extends OldStateOptions {
  readonly given: Arguments;
  readonly terminal: Terminal;
  readonly plan: (input: PlanInput) => Promise<UndoPlan>;
}

export const undoCommand: Command = {
  synopsis:
    "(--prefix PREFIX | --key KEY | --namespace NAME | --object KIND/NAME) (--to-time TIME | --to-revision N) --endpoints URL,... [flags]",
  summary: "Puts keys or Kubernetes objects back as they were, in a running cluster of etcdlike or etcd.",
  details: `Prints what it would create, change and delete, and asks for confirmation. Keys that change in the meantime, have or had
a lease, or cannot be written are reported and left alone; the exit code is then 3. An interrupted run can be repeated.

The old values come from the cluster's own history. If that is compacted, they come from --archive or --snapshot.
In KEY and PREFIX, \\xff stands for a byte, and two backslashes for one.

--namespace creates the missing objects of a Kubernetes namespace, through kube-apiserver and with new UIDs. --object does that
for one object and what it owned, and also reverts that object if it has changed. Neither deletes anything.`,
  wordCount: [0, 0],
  flags: {
    prefix: { value: "PREFIX", help: 'the keys to put back; --prefix "" means all keys' },
    "include-leased": {
      help: "also write the keys that have or had a lease, which can give a lock two holders",
    },
    "allow-kubernetes": { help: "with --prefix or --key, write Kubernetes objects without kube-apiserver" },
    ...selectorFlags,
    ...objectFlags,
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
      help: "without --prefix, --namespace and --object, one key to put back; otherwise, and as a variable, the same as --key-file",
    },
  },
  run,
};

async function run(context: Context): Promise<CommandResult> {
  const { given } = context;
  const selector = selectorOf(given);
  const prefixText = given.text("prefix");
  const prefix = selector
    ? bytesOfString(selector.root)
    : prefixText === undefined
      ? undefined
      : keyOfText(prefixText);
  if (prefix === undefined && !given.list("key").at(-1))
    fail("--prefix is required, or --key with a key, --namespace or --object");
  const target = checkedTarget(given);
  // If another flag selects the keys, --key is the private key of the client certificate, as in etcdctl.
  const connection = connectionOf(prefix === undefined ? given.without(["key"]) : given);
  const { certFile, keyFile } = connection.access.tls ?? {};
  if (given.has("key") && (certFile === undefined) !== (keyFile === undefined)) fail(keyFlagText);
  const key = keyOfText(given.list("key").at(-1) ?? "");
  const span = prefix === undefined ? { start: key, end: successor(key) } : spanOfPrefix(prefix);
  const dir = given.text("archive");
  const sources = {
    archive: dir === undefined ? undefined : new Archive(await openStore(parseDir(dir, serversOf(given)))),
    snapshotPath: given.text("snapshot"),
    allowsOtherCluster: given.isSet("allow-other-cluster"),
  };
  const permissions = {
    includesLeased: given.isSet("include-leased"),
    allowsKubernetes: given.isSet("allow-kubernetes"),
  };
  const flags = given
    .toArgv([prefix === undefined ? "key" : "prefix", "include-leased", "allow-kubernetes"])
    .map(shellWord)
    .join(" ");
  const plan =
    (await objectPlannerOf(context, selector)) ??
    ((input) => planSpan({ span, flags, ...permissions }, input));
  await rejectSeparateClusters(connection);
  const cluster = await withMembers(context, connection);
  const { client } = await firstResponding(cluster, (one) => tryReadAt(one, span, 0));
  return withWorkspace(context, (workspace) =>
    undo({ given, terminal: context, plan, cluster, client, span, target, workspace, ...sources }),
  ).finally(() => client.close());
}

function checkedTarget(given: Arguments): Target {
  given.oneOf("archive", "snapshot");
  const target = targetOf(given);
  if (target.kind === "latest" && !given.has("snapshot")) fail("--to-time or --to-revision is required");
  if (target.timeline !== undefined && !given.has("archive")) fail("--timeline needs --archive");
  if (target.kind === "time" && target.timeMs > Date.now())
    fail(`--to-time is in the future: ${timeText(target.timeMs)}`);
  return target;
}

async function undo(context: Undo): Promise<CommandResult> {
  const { given, terminal, workspace } = context;
  const file = new StepFile(workspace.directory);
  try {
    const plan = await withOldState(context, (past) => makePlan(past, file, context));
    const counts = preview(plan, terminal);
    await checkPlan(plan, context);
    if (given.isSet("dry-run")) return { exitCode: exitCodes.done, stdout: "", stderr: "" };
    if (counts.total > 0 && !given.isSet("yes") && !(await isConfirmed(terminal))) {
      const stderr = "Nothing was changed. Answer yes, or pass --yes, to apply the changes.\n";
      return { exitCode: exitCodes.notConfirmed, stdout: "", stderr };
    }
    return await apply(plan, counts, context);
  } finally {
    file.close();
  }
}

async function checkPlan(plan: UndoPlan, { client }: Undo): Promise<void> {
  const problem = plan.blocker ?? (await spaceProblemOf(client, plan));
  if (problem !== undefined) throw new Error(`${problem}. Nothing was changed`);
}

async function makePlan(past: OldState, file: StepFile, context: Undo): Promise<UndoPlan> {
  const { client, span, terminal, workspace } = context;
  const revision = (await tryReadAt(client, span, 0)) ?? 0;
  const time = past.timeMs === undefined ? "an unknown time" : `or before ${timeText(past.timeMs)}`;
  terminal.write(
    1,
    `Comparing revision ${past.reader.revision}, from ${past.source}, with the current revision ${revision}.\n` +
      `Revision ${past.reader.revision} was written at ${time}.\n`,
  );
  return context.plan({ client, past, revision, file, onProgress: workspace.onProgress });
}

/** The numbers of keys that a plan writes and skips. */
interface Counts {
  readonly total: number;
  readonly skip: number;
}

function preview(plan: UndoPlan, { write }: Terminal): Counts {
  const counts = { create: 0, change: 0, delete: 0, keep: 0, skip: 0 };
  for (const { action, key, reason } of plan.entries()) {
    counts[action]++;
    write(1, keyLine(action, key, reason));
  }
  const { create, change, delete: deletions, skip } = counts;
  write(1, `${create} to create, ${change} to change, ${deletions} to delete, ${skip} to skip.\n`);
  for (const note of plan.notes) write(1, `${plainLine(note)}\n`);
  return { total: create + change + deletions, skip };
}

async function apply(plan: UndoPlan, { total, skip }: Counts, context: Undo): Promise<CommandResult> {
  const { terminal, workspace, client, span } = context;
  // The confirmation can take minutes.
  await checkPlan(plan, context);
  const before = await tryReadAt(client, span, 0);
  const takingBack = plan.takingBack(
    (flags) => `${pluginCommandOf(terminal) ?? "etcdlike undo"} ${flags} --to-revision ${before}`,
  );
  // This comes first, so that it is also known after an interruption.
  if (total > 0 && takingBack !== "") terminal.write(1, `To revert this undo, ${plainLine(takingBack)}\n`);
  const counts = { done: 0, skip, gone: 0 };
  await plan
    .apply(({ action, key, reason }) => {
      counts[action]++;
      if (reason !== undefined) terminal.write(1, keyLine(action === "done" ? "note" : action, key, reason));
      workspace.onProgress(`put back ${counts.done} of ${total} keys`);
    })
    .catch((error: Error) => {
      throw new Error(
        `${error.message}. At least ${counts.done} of ${total} keys were put back: run the command again for the rest`,
      );
    });
  const exitCode =
    counts.skip + counts.gone === 0 && !plan.isPartial ? exitCodes.done : exitCodes.keysSkipped;
  return { exitCode, stdout: `Put back ${counts.done} keys, and left ${counts.skip} alone.\n`, stderr: "" };
}

function keyLine(action: string, key: Uint8Array, reason: string | undefined): string {
  return `${action.padEnd(7)} ${keyText(key)}${reason === undefined ? "" : ` (${plainLine(reason)})`}\n`;
}

async function isConfirmed({ write }: Terminal): Promise<boolean> {
  write(2, "Apply these changes? [y/N] ");
  for await (const line of createInterface({ input: process.stdin, terminal: false }))
    return /^y(es)?$/i.test(line.trim());
  write(2, "\n");
  return false;
}
