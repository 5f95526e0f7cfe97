// The command `archive deletions`.

import { partialExitCode } from "../../../common/cli/program.ts";
import { bytesOfString } from "../../../lib/text/go-string.ts";
import { plainLine, plainText } from "../../../lib/text/plain-text.ts";
import { shellWord } from "../../../lib/text/shell-word.ts";
import { type CommandResult, formatFlag, wantsJson } from "../../command.ts";
import { type Accident, Accidents } from "../../kubernetes/accidents.ts";
import { idOfKey, type ObjectId, selectorText } from "../../kubernetes/keys.ts";
import { qualifiedNameOf } from "../../kubernetes/resources.ts";
import { mayBeTerminating, objectOf } from "../../kubernetes/stored-object.ts";
import { timeText } from "../read/overview.ts";
import { type Change, type ChangeValues, listChanges } from "../restore/changes.ts";
import { deletionStageOf } from "./change-selection.ts";
import { type ArchiveContext, timeHelp, timelineFlag, withArchive } from "./flags.ts";
import { rootFlag, rootOf } from "./selector-flags.ts";
import { pluginCommandOf, undoCommandOf } from "./undo-advice.ts";
import { withWorkspace, workspaceFlags } from "./workspace.ts";

export const deletions = withArchive({
  synopsis: "LOCATION [flags]",
  summary:
    "Lists the deleted Kubernetes namespaces, Helm releases, CRDs and objects, each with the command that undoes it.",
  details: "It leaves out what controllers delete all the time, such as their Pods, and Events and Leases.",
  flags: {
    since: { value: "TIME", default: "1h ago", help: `from this time: ${timeHelp}` },
    until: { value: "TIME", help: "up to this time" },
    ...{ ...rootFlag, ...timelineFlag, ...formatFlag, ...workspaceFlags },
  },
  run,
});

async function run(context: ArchiveContext): Promise<CommandResult> {
  const { given, archive } = context;
  const [isJson, root, sinceMs] = [wantsJson(given), rootOf(given), given.timeMs("since") ?? 0];
  const filter = {
    prefix: bytesOfString(root),
    sinceMs,
    untilMs: given.timeMs("until") ?? Infinity,
    timeline: given.integer("timeline", 0),
  };
  const accidents = new Accidents<Change>();
  const onChange = (change: Change, values: ChangeValues) => {
    const id = idOfKey(root, change.key);
    if (id !== undefined && !Accidents.isIgnored(id)) record(accidents, id, change, values);
  };
  const { gaps } = await withWorkspace(context, (workspace) =>
    listChanges({ archive, workspace }, filter, onChange),
  );
  const rows = accidents.all
    .filter(({ counts }) => counts.size > 0)
    .sort((a, b) => a.place.timeline - b.place.timeline || a.place.revision - b.place.revision)
    .map((accident) => rowOf(accident, root, context));
  const advice =
    pluginCommandOf(context) === undefined ? "\nAdd etcd's connection flags to the command.\n" : "";
  const table =
    rows.length === 0
      ? `No Kubernetes object was deleted since ${timeText(sinceMs)}.\n`
      : rows.map(linesOf).join("") + advice;
  return {
    exitCode: gaps.length === 0 ? 0 : partialExitCode,
    stdout: isJson ? rows.map((row) => `${plainText(JSON.stringify(row))}\n`).join("") : table,
    stderr: gaps.map((warning) => `Warning: ${warning}\n`).join(""),
  };
}

function record(accidents: Accidents<Change>, id: ObjectId, change: Change, values: ChangeValues): void {
  const [stage, read] = [deletionStageOf(change, values), () => objectOf(values.last())];
  if (stage === "ends") accidents.onRemoval(id);
  else if (stage !== undefined)
    accidents.onDeletion(id, change, { object: read(), isHeld: change.type === "put" });
  else if (!mayBeTerminating(values.last())) accidents.onWrite(id, change, read);
}

function rowOf(
  { place, subject, counts, heldCount }: Accident<Change>,
  root: string,
  context: ArchiveContext,
) {
  const { deleted, selection } =
    typeof subject === "string" ? ofRelease(subject, root) : ofObject(subject, root);
  return {
    time: place.timeMs === undefined ? undefined : timeText(place.timeMs),
    deleted,
    counts: Object.fromEntries(
      [...counts].map(([path, count]) => [qualifiedNameOf(path).replace(/\..*/, ""), count]),
    ),
    held: heldCount,
    fate: place.fate,
    undoRevision: place.revision - 1,
    command: undoCommandOf(heldCount > 0 ? `${selection} --cancel-deletion` : selection, place, context),
  };
}

function ofRelease(release: string, root: string) {
  const [namespace = "", name = ""] = release.split("/");
  const selection = `--helm-release ${shellWord(name)} ${selectorText({ root, namespace, object: undefined })}`;
  return { deleted: `Helm release ${name} in ${namespace}`, selection };
}

function ofObject({ path, namespace, name }: ObjectId, root: string) {
  if (path === "namespaces")
    return {
      deleted: `namespace ${name}`,
      selection: selectorText({ root, namespace: name, object: undefined }),
    };
  const kind = qualifiedNameOf(path);
  return {
    deleted: `${kind.replace(/\..*/, "")}/${name}${namespace === undefined ? "" : ` in ${namespace}`}`,
    selection: selectorText({ root, namespace, object: { kind, name } }),
  };
}

function linesOf({ time, deleted, counts, held, fate, command }: ReturnType<typeof rowOf>): string {
  const total = Object.values(counts).reduce((sum, count) => sum + count, 0);
  const details = [
    ...(total > 1
      ? [
          `${total} objects: ${Object.entries(counts)
            .map(([kind, count]) => `${kind} ${count}`)
            .join(", ")}`,
        ]
      : []),
    ...(held > 0 ? [`${held} still being deleted`] : []),
    ...(fate === "abandoned" ? ["a restore has undone it"] : []),
  ];
  return `${plainLine(`${time ?? "unknown time"}  ${deleted}${details.length === 0 ? "" : ` (${details.join("; ")})`}`)}\n  ${command}\n`;
}
