// Shows one key with its value, now or at a revision.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { Format, Value } from "../../calls.ts";
import { call } from "../api.ts";
import { countText, numberText, timeText } from "../format.ts";
import { useAbout, useAction, useCall, useTimes } from "../hooks.ts";
import { linkTo } from "../route.ts";
import { DeleteDialog, EditDialog } from "./edit.tsx";
import { Badge, CopyButton, Empty, Loader, markSpaces, Notice, Path } from "./layout.tsx";

const highlightedCharactersMax = 100_000;
const formatNames: Readonly<Record<Format, string>> = {
  text: "Text",
  json: "JSON",
  yaml: "YAML",
  hex: "Hex",
};

interface Props {
  readonly name: string;
  /** 0 means the current revision. Past revisions are read-only. */
  readonly revision: number;
  readonly tick: number;
  readonly onWritten?: () => void;
  readonly children?: ComponentChildren;
}

export function ValuePane({ name: key, revision, tick, onWritten, children }: Props) {
  const [format, setFormat] = useState<Format | "auto">("auto");
  const [reveal, setReveal] = useState(false);
  // The delete dialog keeps the version that was shown when it opened, even if a live update replaces that version.
  const [dialog, setDialog] = useState<{ readonly deleted: Value } | "edit" | undefined>(undefined);
  const loaded = useCall("value", { key, revision, format, reveal }, tick);
  const action = useAction();
  const canWrite = useAbout().allowsWrites && revision === 0;
  const value = loaded.data ?? undefined;
  const isOpen = value !== undefined && value.secret !== "masked";
  const times = useTimes(value === undefined ? [] : [value.revision]);
  const onClose = () => {
    setDialog(undefined);
    loaded.reload();
  };
  const onDone = () => {
    onClose();
    onWritten?.();
  };
  return (
    <section class="card pane" aria-label="Value">
      <div class="card-head">
        <Path page="keys" path={key} />
        {value && children}
        <a class="button" href={linkTo("history", { key })}>
          History
        </a>
        {isOpen && (
          <button type="button" onClick={() => action.run(() => download(key, value))}>
            Download
          </button>
        )}
        {isOpen && canWrite && (
          <button type="button" onClick={() => setDialog("edit")}>
            Edit
          </button>
        )}
        {value && canWrite && (
          <button type="button" class="danger" onClick={() => setDialog({ deleted: value })}>
            Delete
          </button>
        )}
      </div>
      {action.error && <Notice tone="critical">{action.error}</Notice>}
      <Loader of={loaded}>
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
                  <dd>{countText(shown.bytes, "byte")}</dd>
                </div>
                <div>
                  <dt>Version</dt>
                  <dd>{numberText(shown.version)}</dd>
                </div>
                <div>
                  <dt>Modified</dt>
                  <dd>
                    revision {shown.revision} <small>{timeText(times[shown.revision])}</small>
                  </dd>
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
                <Formats formats={shown.formats} format={shown.format} onChange={setFormat} />
                {shown.editFormat === "crlf" && <Badge>CRLF line endings</Badge>}
                {shown.description && <Badge tone="accent">{shown.description}</Badge>}
                {shown.secret !== "none" && <RevealButton isRevealed={reveal} onChange={setReveal} />}
                <span class="toolbar last">
                  <CopyButton noun="Key" textOf={() => key} />
                  {isOpen && <CopyButton noun="Value" textOf={() => copiedText(key, shown)} />}
                </span>
              </div>
              {shown.bytes === 0 ? (
                <Empty title="The value is empty" />
              ) : (
                <pre class="value">{highlight(shown)}</pre>
              )}
              {shown.isTruncated && (
                <Notice>Only the start of the value is shown. Download it for the rest.</Notice>
              )}
            </>
          )
        }
      </Loader>
      {typeof dialog === "object" && (
        <DeleteDialog name={key} shownRevision={dialog.deleted.revision} onClose={onClose} onDone={onDone} />
      )}
      {dialog === "edit" && <EditDialog name={key} reveal={reveal} onClose={onClose} onDone={onDone} />}
    </section>
  );
}

/** Highlights the field names of JSON and YAML, and the final newline of plain text. */
function highlight({ text, format }: Value) {
  if (format === "text" && text.endsWith("\n"))
    return [
      markSpaces(text.slice(0, -1)),
      <mark key="end" class="newline">
        {"\n"}
      </mark>,
    ];
  if (format === "text") return markSpaces(text);
  if (format === "hex" || text.length > highlightedCharactersMax) return text;
  return text.split("\n").flatMap((line, i) => {
    const [, indent, name, rest = line] = /^([ -]*)("[^"]*"|\w[^\s]*)(:(?: .*)?)$/.exec(line) ?? [];
    return [i > 0 && "\n", indent, name && <b key={i}>{name}</b>, markSpaces(rest)];
  });
}

export function Formats({
  formats,
  format,
  onChange,
}: Pick<Value, "formats" | "format"> & { readonly onChange: (format: Format) => void }) {
  return (
    <div class="segments">
      {formats.map((one) => (
        <button key={one} type="button" aria-pressed={one === format} onClick={() => onChange(one)}>
          {formatNames[one]}
        </button>
      ))}
    </div>
  );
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

/** Returns the bytes of the version that is shown, even if the key has changed since. */
async function bytesOf(key: string, { readableAt, secret }: Value) {
  const base64 = await call("download", { key, revision: readableAt, reveal: secret === "revealed" });
  return Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
}

/** Returns the text for the clipboard: the stored text, or the displayed form of a binary value. */
async function copiedText(key: string, value: Value): Promise<string> {
  if (value.editFormat !== "hex")
    return new TextDecoder("utf-8", { ignoreBOM: true }).decode(await bytesOf(key, value));
  if (value.isTruncated) throw new Error("The value is too large to copy. Download it instead.");
  return value.text;
}

/** Downloads the value as .bin or .txt. An extension from the key could make a program run it as a page or script. */
async function download(key: string, value: Value): Promise<void> {
  const bytes = await bytesOf(key, value);
  const link = document.createElement("a");
  const stem =
    key
      .replace(/[^\w-]+/g, "_")
      .replace(/^[_-]+/, "")
      .slice(-100) || "value";
  link.download = `${stem}.${value.editFormat === "hex" ? "bin" : "txt"}`;
  link.href = URL.createObjectURL(new Blob([bytes], { type: "application/octet-stream" }));
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 10_000);
}
