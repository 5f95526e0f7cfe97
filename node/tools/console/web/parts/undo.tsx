// Previews the changes that revert a prefix or a key to a revision, and applies them after confirmation.

import { useState } from "preact/hooks";
import type { UndoAction, UndoResult, UndoTarget } from "../../calls.ts";
import { call } from "../api.ts";
import { countText, numberText, timeText } from "../format.ts";
import { useAbout, useAction, useCall, useTimes } from "../hooks.ts";
import { Dialog } from "./dialog.tsx";
import { Badge, Empty, keyCell, Loader, Notice, Progress, Scope, Table } from "./layout.tsx";

const actions = {
  create: ["good", "create"],
  change: ["accent", "change"],
  delete: ["critical", "delete"],
  skip: ["neutral", "skip: has or had a lease"],
} as const satisfies Record<UndoAction, unknown>;

export interface Undo extends UndoTarget {
  /** The revision to display when restoring one version of a key: its mod revision, which may precede `revision`. */
  readonly shownRevision?: number;
}

export function UndoDialog({ undo, onClose }: { readonly undo: Undo; readonly onClose: () => void }) {
  const { shownRevision: revision = undo.revision, ...target } = undo;
  const preview = useCall("undoPreview", target);
  const time = timeText(useTimes([revision])[revision]);
  const { allowsWrites } = useAbout();
  const action = useAction();
  const [progress, setProgress] = useState("");
  const [result, setResult] = useState<UndoResult | undefined>(undefined);
  const apply = (previewRevision: number) =>
    action.run(() =>
      call("undo", { ...target, previewRevision }, { onProgress: setProgress }).then(setResult),
    );
  return (
    <Dialog
      title={`${undo.isKey ? "Restore" : "Undo to"} revision ${revision}`}
      question={action.isBusy ? "The undo is still running. Leave without seeing its result?" : undefined}
      onClose={onClose}
    >
      <p class="scope">
        This returns <Scope name={undo.prefix} isPrefix={!undo.isKey} /> to revision {revision}
        {time && ` (${time})`}.
      </p>
      <Loader of={preview}>
        {({ previewRevision, counts, steps }) => {
          const total = counts.create + counts.change + counts.delete;
          if (result !== undefined) {
            const leftCount = total - result.done;
            const why = result.rejection
              ? `. The cluster rejected a write: ${result.rejection}`
              : ", which changed after the preview";
            return (
              <Notice tone={leftCount > 0 ? "warning" : "good"}>
                {effectText(result.done - result.deleted, result.deleted, "deleted")}.
                {leftCount > 0 && ` Left ${countText(leftCount, "key")} alone${why}.`}
                {result.done > 0 && ` To take this back, undo to revision ${previewRevision}.`}
              </Notice>
            );
          }
          if (steps.length === 0)
            return <Empty title="Nothing to undo">Nothing differs from revision {revision}.</Empty>;
          return (
            <div class="stack">
              <p>
                <b>{numberText(counts.create)}</b> to create, <b>{numberText(counts.change)}</b> to change,{" "}
                <b>{numberText(counts.delete)}</b> to delete, <b>{numberText(counts.skip)}</b> to skip.
              </p>
              <Table
                headings={["Action", "Key"]}
                rows={steps.map(({ action, key }) => [
                  <Badge key="action" tone={actions[action][0]}>
                    {actions[action][1]}
                  </Badge>,
                  keyCell(key),
                ])}
              />
              {steps.length < total + counts.skip && <small>The first {steps.length} keys are listed.</small>}
              {action.error && <Notice tone="critical">{action.error}</Notice>}
              {action.isBusy && <Progress text={progress || "Writing"} />}
              {allowsWrites ? (
                <button
                  type="button"
                  class={counts.delete > 0 ? "primary danger last" : "primary last"}
                  disabled={action.isBusy || total === 0}
                  onClick={() => apply(previewRevision)}
                >
                  {effectText(total - counts.delete, counts.delete, "delete")}
                </button>
              ) : (
                <Notice>The console is read-only. Start it with --allow-writes to apply this.</Notice>
              )}
            </div>
          );
        }}
      </Loader>
    </Dialog>
  );
}

function effectText(putCount: number, deleteCount: number, verb: "delete" | "deleted"): string {
  const [puts, deletes] = [
    `Put back ${countText(putCount, "key")}`,
    `${verb} ${countText(deleteCount, "key")}`,
  ];
  if (deleteCount === 0) return puts;
  return putCount === 0 ? `D${deletes.slice(1)}` : `${puts} and ${deletes}`;
}
