// Shows what it would take to put a prefix back to a revision, and does it after a confirmation.

import { useState } from "preact/hooks";
import type { ResultOf, UndoAction } from "../../calls.ts";
import { call } from "../api.ts";
import { countText, numberText } from "../format.ts";
import { useAbout, useAction, useCall } from "../hooks.ts";
import { Dialog } from "./dialog.tsx";
import { Badge, Empty, Notice, Progress, Shown, Table } from "./layout.tsx";

const actions = {
  create: ["good", "create"],
  change: ["accent", "change"],
  delete: ["critical", "delete"],
  leaseGone: ["neutral", "skip: lease expired"],
} as const satisfies Record<UndoAction, unknown>;

export function UndoDialog({
  prefix,
  revision,
  onClose,
}: {
  readonly prefix: string;
  readonly revision: number;
  readonly onClose: () => void;
}) {
  const preview = useCall("undoPreview", { prefix, revision });
  const { allowsWrites } = useAbout();
  const action = useAction();
  const [progress, setProgress] = useState("");
  const [result, setResult] = useState<ResultOf<"undo"> | undefined>(undefined);
  const apply = (previewRevision: number) =>
    action.run(() =>
      call("undo", { prefix, revision, previewRevision }, { onProgress: setProgress }).then(setResult),
    );
  return (
    <Dialog title={`Undo to revision ${revision}`} onClose={onClose}>
      <Shown of={preview}>
        {({ previewRevision, counts, steps }) => {
          const total = counts.create + counts.change + counts.delete;
          if (result !== undefined) {
            const rest =
              result.leftAlone > 0 &&
              ` Left ${countText(result.leftAlone, "key")} alone, which changed after the preview or lost a lease.`;
            return (
              <Notice tone={rest ? "warning" : "good"}>
                Put back {countText(result.done, "key")}.{rest}
              </Notice>
            );
          }
          if (steps.length === 0)
            return <Empty title="Nothing to undo">The keys are as they were at revision {revision}.</Empty>;
          return (
            <div class="stack">
              <p>
                <b>{numberText(counts.create)}</b> to create, <b>{numberText(counts.change)}</b> to change,{" "}
                <b>{numberText(counts.delete)}</b> to delete, <b>{numberText(counts.leaseGone)}</b> to skip.
              </p>
              <Table
                headings={["Action", "Key"]}
                rows={steps.map(({ action, key }) => [
                  <Badge key="action" tone={actions[action][0]}>
                    {actions[action][1]}
                  </Badge>,
                  <span key="key" class="key">
                    {key}
                  </span>,
                ])}
              />
              {steps.length < total + counts.leaseGone && (
                <small>The first {steps.length} keys are listed.</small>
              )}
              {action.error && <Notice tone="critical">{action.error}</Notice>}
              {action.isBusy && <Progress text={progress || "Writing"} />}
              {allowsWrites ? (
                <button
                  type="button"
                  class="primary last"
                  disabled={action.isBusy || total === 0}
                  onClick={() => apply(previewRevision)}
                >
                  Put back {countText(total, "key")}
                </button>
              ) : (
                <Notice>The console is read-only. Start it with --allow-writes to apply this.</Notice>
              )}
            </div>
          );
        }}
      </Shown>
    </Dialog>
  );
}
