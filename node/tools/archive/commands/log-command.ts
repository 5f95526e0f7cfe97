// The command `archive log`.

import { partialExitCode } from "../../../common/cli/program.ts";
import { textOf } from "../../../lib/bytes.ts";
import { bytesOfString } from "../../../lib/text/go-string.ts";
import { keyOfText } from "../../../lib/text/key-text.ts";
import { type CommandResult, fail, formatFlag, printed, wantsJson } from "../../command.ts";
import { type Selector, selectorText } from "../../kubernetes/keys.ts";
import { timeText } from "../read/overview.ts";
import { type Change, type ChangeValues, listChanges } from "../restore/changes.ts";
import { type DeletionStage, deletionStageOf, roleFinder } from "./change-selection.ts";
import { type ArchiveContext, timeHelp, timelineFlag, withArchive } from "./flags.ts";
import { changeHeading, changeJson, changeLine } from "./output.ts";
import { selectorFlags, selectorOf } from "./selector-flags.ts";
import { undoCommandOf } from "./undo-advice.ts";
import { valueFields, valueLines } from "./value-output.ts";
import { withWorkspace, workspaceFlags } from "./workspace.ts";

export const log = withArchive({
  synopsis: "LOCATION [flags]",
  summary: "Lists the changes of keys or Kubernetes objects, with time, revision and etcd user.",
  details: `If there are several timelines, a change that a restore has undone is marked as "abandoned".
With --namespace or --object, it also prints the revision before the last deletion began, for "etcdlike undo". The user
of a Kubernetes object's change is always the API server.`,
  flags: {
    prefix: { value: "PREFIX", help: "only the keys with this prefix" },
    ...selectorFlags,
    since: { value: "TIME", help: `from this time: ${timeHelp}` },
    until: { value: "TIME", help: "up to this time" },
    deletions: { help: "only deletions, and the changes that set a Kubernetes object's deletionTimestamp" },
    values: { help: "print the value after each put and before each deletion; Kubernetes objects as YAML" },
    "show-secrets": { help: "with --values, do not mask Kubernetes Secrets" },
    ...{ ...timelineFlag, ...formatFlag, ...workspaceFlags },
  },
  run,
});

/** A change that begins or ends the deletion of the selected object or Namespace. */
interface Deletion {
  readonly change: Change;
  readonly stage: DeletionStage;
}

async function run(context: ArchiveContext): Promise<CommandResult> {
  const { given, archive, write } = context;
  const [isJson, selector] = [wantsJson(given), selectorOf(given)];
  if (given.isSet("show-secrets") && !given.isSet("values")) fail("--show-secrets needs --values");
  const filter = {
    prefix: selector === undefined ? keyOfText(given.text("prefix") ?? "") : bytesOfString(selector.root),
    sinceMs: given.timeMs("since") ?? 0,
    untilMs: given.timeMs("until") ?? Number.POSITIVE_INFINITY,
    timeline: given.integer("timeline", 0),
  };
  const roleOf = selector === undefined ? () => "content" : roleFinder(selector);
  const onlyDeletions = given.isSet("deletions");
  const valueOptions = given.isSet("values") ? { showsSecrets: given.isSet("show-secrets") } : undefined;
  let first: Change | undefined;
  let lastDeletion: Deletion | undefined;
  const onChange = (change: Change, values: ChangeValues) => {
    const role = roleOf(change, values);
    if (role === undefined) return;
    const stage = role === "subject" || onlyDeletions ? deletionStageOf(change, values) : undefined;
    if (onlyDeletions && stage === undefined) return;
    const deletion = role === "subject" && stage !== undefined ? { change, stage } : undefined;
    if (deletion !== undefined && (stage !== "ends" || lastDeletion?.change.type !== "put"))
      lastDeletion = deletion;
    first ??= change;
    const stored = () => ({ key: change.key, value: values.last() });
    if (isJson) {
      const undoRevision = deletion && selector && undoRevisionOf(deletion, selector);
      write(
        1,
        changeJson(change, { undoRevision, ...(valueOptions && valueFields(stored(), valueOptions)) }),
      );
    } else {
      if (change === first) write(1, changeHeading(first));
      write(
        1,
        changeLine(change, first) + (valueOptions === undefined ? "" : valueLines(stored(), valueOptions)),
      );
    }
  };
  const { gaps } = await withWorkspace(context, (workspace) =>
    listChanges({ archive, workspace }, filter, onChange),
  );
  for (const warning of gaps) write(2, `Warning: ${warning}\n`);
  const listed = (stdout: string) => ({
    ...printed(stdout),
    exitCode: gaps.length === 0 ? 0 : partialExitCode,
  });
  if (selector === undefined) return listed(first === undefined && !isJson ? changeHeading() : "");
  if (first === undefined) {
    const when = given.has("since") || given.has("until") ? " in that time" : "";
    throw new Error(
      `the archive has no ${onlyDeletions ? "deletion" : "change"} for ${selectorText(selector)}${when}`,
    );
  }
  return listed(isJson || lastDeletion === undefined ? "" : adviceFor(lastDeletion, selector, context));
}

/** A Namespace always has a deletionTimestamp before it is removed, so the removal of an encrypted one says nothing. */
function undoRevisionOf({ change, stage }: Deletion, { object }: Selector): number | undefined {
  return stage === "begins" || (stage === "unknown" && object !== undefined)
    ? change.revision - 1
    : undefined;
}

function adviceFor(deletion: Deletion, selector: Selector, context: ArchiveContext): string {
  const { revision, timeMs, key } = deletion.change;
  const undoRevision = undoRevisionOf(deletion, selector);
  if (deletion.stage === "ends") return "\nThe last deletion began before the first change that is listed.\n";
  if (undoRevision === undefined)
    return "\nThe Namespace cannot be decoded. Its deletion began with a put of its key, before its objects were deleted.\n";
  const { root, object } = selector;
  // A Namespace is deleted together with its objects, so undoing only the Namespace would leave it empty.
  const isNamespace = object !== undefined && textOf(key) === `${root}namespaces/${object.name}`;
  const selection = selectorText(
    isNamespace ? { root, namespace: object.name, object: undefined } : selector,
  );
  const time = timeMs === undefined ? "" : `, at ${timeText(timeMs)}`;
  return (
    `\nThe last deletion began with revision ${revision}${time}. To undo it, add the connection flags to:\n` +
    `  ${undoCommandOf(selection, deletion.change, context)}\n`
  );
}
