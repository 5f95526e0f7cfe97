// Shows one key with its value, now or at a revision.

import { useState } from "preact/hooks";
import type { Format, Value } from "../../calls.ts";
import { call } from "../api.ts";
import { bytesText, numberText } from "../format.ts";
import { useAbout, useAction, useCall } from "../hooks.ts";
import { linkTo } from "../route.ts";
import { DeleteDialog, EditDialog } from "./edit.tsx";
import { Badge, Empty, Notice, Path, Shown } from "./layout.tsx";

const highlightedCharactersMax = 100_000;
const formatNames: Readonly<Record<Format, string>> = {
  text: "Text",
  json: "JSON",
  yaml: "YAML",
  hex: "Hex",
};

interface Props {
  readonly name: string;
  /** 0 is the current revision. Only that one can be changed. */
  readonly revision: number;
  readonly tick: number;
  readonly onWritten?: () => void;
}

export function ValuePane({ name: key, revision, tick, onWritten }: Props) {
  const [format, setFormat] = useState<Format | "auto">("auto");
  const [reveal, setReveal] = useState(false);
  // An edit starts from the value that was shown, even if a live update replaces it.
  const [dialog, setDialog] = useState<{ readonly edited: Value } | "delete" | undefined>(undefined);
  const loaded = useCall("value", { key, revision, format, reveal }, tick);
  const action = useAction();
  const canWrite = useAbout().allowsWrites && revision === 0;
  const value = loaded.data ?? undefined;
  const isOpen = value !== undefined && value.secret !== "masked";
  const onClose = () => setDialog(undefined);
  const onDone = () => {
    onClose();
    loaded.reload();
    onWritten?.();
  };
  return (
    <section class="card pane" aria-label="Value">
      <div class="card-head">
        <Path page="keys" path={key} />
        <a class="button" href={linkTo("history", { key })}>
          History
        </a>
        {isOpen && (
          <button type="button" onClick={() => action.run(() => download(key, revision, value))}>
            Download
          </button>
        )}
        {isOpen && canWrite && (
          <button type="button" onClick={() => setDialog({ edited: value })}>
            Edit
          </button>
        )}
        {value && canWrite && (
          <button type="button" class="danger" onClick={() => setDialog("delete")}>
            Delete
          </button>
        )}
      </div>
      {action.error && <Notice tone="critical">{action.error}</Notice>}
      <Shown of={loaded}>
        {(shown) =>
          shown === null ? (
            <Empty
              title={
                revision === 0 ? "The key does not exist" : `The key did not exist at revision ${revision}`
              }
            >
              If it was deleted, its history has its values until the next compaction.
            </Empty>
          ) : (
            <>
              <dl class="facts">
                <div>
                  <dt>Value size</dt>
                  <dd>{bytesText(shown.bytes)}</dd>
                </div>
                <div>
                  <dt>Version</dt>
                  <dd>{numberText(shown.version)}</dd>
                </div>
                <div>
                  <dt>Modified</dt>
                  <dd>revision {shown.revision}</dd>
                </div>
                <div>
                  <dt>Created</dt>
                  <dd>revision {shown.createRevision}</dd>
                </div>
                <div>
                  <dt>Lease</dt>
                  <dd>
                    {shown.lease ? (
                      <a class="key" href={linkTo("leases", { start: shown.lease })}>
                        {shown.lease}
                      </a>
                    ) : (
                      "none"
                    )}
                  </dd>
                </div>
              </dl>
              <div class="toolbar">
                <div class="segments">
                  {shown.formats.map((one) => (
                    <button
                      key={one}
                      type="button"
                      aria-pressed={one === shown.format}
                      onClick={() => setFormat(one)}
                    >
                      {formatNames[one]}
                    </button>
                  ))}
                </div>
                {shown.description && <Badge tone="accent">{shown.description}</Badge>}
                {shown.secret !== "none" && <RevealButton isRevealed={reveal} onChange={setReveal} />}
              </div>
              {shown.bytes === 0 ? (
                <Empty title="The value is empty" />
              ) : (
                <pre class="value">{highlighted(shown)}</pre>
              )}
              {shown.isTruncated && (
                <Notice>Only the start of the value is shown. Download it for the rest.</Notice>
              )}
            </>
          )
        }
      </Shown>
      {dialog === "delete" && <DeleteDialog name={key} isPrefix={false} onClose={onClose} onDone={onDone} />}
      {typeof dialog === "object" && (
        <EditDialog name={key} value={dialog.edited} onClose={onClose} onDone={onDone} />
      )}
    </section>
  );
}

/** Marks the field names of JSON and YAML. */
function highlighted({ text, format }: Value) {
  if (text.length > highlightedCharactersMax || (format !== "json" && format !== "yaml")) return text;
  return text.split("\n").flatMap((line, i) => {
    const [, indent, name, rest] = /^([ -]*)("[^"]*"|\w[^\s]*)(:(?: .*)?)$/.exec(line) ?? [];
    return [i > 0 && "\n", ...(name === undefined ? [line] : [indent, <b key={i}>{name}</b>, rest])];
  });
}

export function RevealButton({
  isRevealed,
  onChange,
}: {
  readonly isRevealed: boolean;
  readonly onChange: (reveal: boolean) => void;
}) {
  return (
    <button type="button" onClick={() => onChange(!isRevealed)}>
      {isRevealed ? "Mask Secret" : "Reveal Secret"}
    </button>
  );
}

/** The file has the exact bytes. Its extension never comes from the key, so that no program opens it as a page or a script. */
async function download(key: string, revision: number, value: Value): Promise<void> {
  const base64 = await call("download", { key, revision, reveal: value.secret === "revealed" });
  const bytes = Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
  const link = document.createElement("a");
  const stem =
    key
      .replace(/[^\w-]+/g, "_")
      .replace(/^[_-]+/, "")
      .slice(-100) || "value";
  link.download = `${stem}.${value.editFormat === "text" ? "txt" : "bin"}`;
  link.href = URL.createObjectURL(new Blob([bytes], { type: "application/octet-stream" }));
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 10_000);
}
