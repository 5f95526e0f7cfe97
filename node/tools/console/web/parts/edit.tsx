// The dialogs that create, edit and delete keys. The server makes each write conditional on what the dialog showed.

import { useState } from "preact/hooks";
import type { Value } from "../../calls.ts";
import { call } from "../api.ts";
import { countText } from "../format.ts";
import { useAction, useCall, useLoad } from "../hooks.ts";
import { goTo } from "../route.ts";
import { Dialog } from "./dialog.tsx";
import { Notice, Shown, submitted } from "./layout.tsx";

interface Props {
  /** The key. For a new key, this is the text that its field starts with. */
  readonly name: string;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

/** Without `value`, the dialog creates a key. */
export function EditDialog({ name, value, onClose, onDone }: Props & { readonly value?: Value }) {
  const [format, setFormat] = useState(value?.editFormat ?? "text");
  const original = useLoad(name, async ({ stop }) => {
    if (value === undefined) return "";
    const base64 = await call(
      "download",
      { key: name, revision: 0, reveal: value.secret === "revealed" },
      { stop },
    );
    const bytes = Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
    if (value.editFormat === "text") return new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
    return Array.from(
      bytes,
      (byte, i) => byte.toString(16).padStart(2, "0") + (i % 16 === 15 ? "\n" : " "),
    ).join("");
  });
  const action = useAction();
  const save = submitted((field) =>
    action.run(async () => {
      await call("put", { key: field("key"), revision: value?.revision ?? 0, text: field("value"), format });
      onDone();
      if (value === undefined) goTo("keys", { key: field("key") });
    }),
  );
  return (
    <Dialog title={value === undefined ? "New key" : "Edit value"} onClose={onClose}>
      <Shown of={original}>
        {(text) => (
          <form class="stack" onSubmit={save}>
            <label>
              Key
              <input name="key" class="key" defaultValue={name} readOnly={value !== undefined} required />
            </label>
            <label>
              {format === "hex" ? "Value in hexadecimal" : "Value"}
              <textarea name="value" rows={14} spellcheck={false} defaultValue={text} />
            </label>
            {action.error && <Notice tone="critical">{action.error}</Notice>}
            <div class="toolbar">
              {value === undefined ? (
                <label class="check">
                  <input
                    type="checkbox"
                    onChange={({ currentTarget }) => setFormat(currentTarget.checked ? "hex" : "text")}
                  />
                  The value is in hexadecimal
                </label>
              ) : (
                <small>It is saved only if the key is still at revision {value.revision}.</small>
              )}
              <button type="submit" class="primary last" disabled={action.isBusy}>
                Save
              </button>
            </div>
          </form>
        )}
      </Shown>
    </Dialog>
  );
}

export function DeleteDialog({
  name: key,
  isPrefix,
  onClose,
  onDone,
}: Props & { readonly isPrefix: boolean }) {
  const counted = useCall("count", { key, isPrefix });
  const action = useAction();
  const remove = (revision: number) =>
    action.run(() =>
      call("delete", { key, isPrefix, revision }).then(onDone, (error) => {
        counted.reload();
        throw error;
      }),
    );
  return (
    <Dialog title={isPrefix ? "Delete prefix" : "Delete key"} onClose={onClose}>
      <Shown of={counted}>
        {({ count, revision }) => (
          <div class="stack">
            <p>
              This deletes <b>{countText(count, "key")}</b>
              {isPrefix ? " with the prefix " : ": "}
              <span class="key">{key}</span>
            </p>
            <small>
              Until the next compaction, you can undo it on the History page, at revision {revision}.
            </small>
            {action.error && <Notice tone="critical">{action.error}</Notice>}
            <button
              type="button"
              class="primary danger last"
              disabled={action.isBusy || count === 0 || counted.progress !== undefined}
              onClick={() => remove(revision)}
            >
              Delete {countText(count, "key")}
            </button>
          </div>
        )}
      </Shown>
    </Dialog>
  );
}
