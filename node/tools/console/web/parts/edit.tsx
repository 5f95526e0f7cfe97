// The dialogs that create, edit and delete keys. The server makes each write conditional on what the dialog showed.

import { useState } from "preact/hooks";
import type { EditableValue, EditFormat } from "../../calls.ts";
import { call } from "../api.ts";
import { countText } from "../format.ts";
import { useAction, useCall, useLoad } from "../hooks.ts";
import { goTo } from "../route.ts";
import { Dialog } from "./dialog.tsx";
import { Loader, Notice, Scope, submitHandler } from "./layout.tsx";

interface Props {
  /** The key. For a new key, this is the initial text of the key field. */
  readonly name: string;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

const valueLabels: Readonly<Record<EditFormat, string>> = {
  text: "Value",
  crlf: "Value, saved with CRLF line endings",
  escaped: "Value, with \\u000d for a control character and \\\\ for a backslash",
  hex: "Value in hexadecimal",
};
const emptyValue: EditableValue = { revision: 0, text: "", format: "text" };

/** Edits the value of a key, or creates a new key if `reveal` is undefined. */
export function EditDialog({ name, reveal, onClose, onDone }: Props & { readonly reveal?: boolean }) {
  const isNew = reveal === undefined;
  const loaded = useLoad("", async (options) =>
    isNew ? emptyValue : call("editable", { key: name, reveal }, options),
  );
  const [typed, setTyped] = useState<Partial<EditableValue & { key: string }>>({});
  const original = loaded.data ?? emptyValue;
  const edited = { key: name, ...original, ...typed };
  const { key, text, format, revision } = edited;
  const type = (fields: typeof typed) => setTyped((old) => ({ ...old, ...fields }));
  // Validate a new value as JSON only if it starts like JSON. An INI file's "[section]" does not.
  const isJson = isNew
    ? /^\s*(\{|\[\s*["[{])/.test(text)
    : /^\s*[[{]/.test(original.text) && jsonErrorOf(original.text) === undefined;
  const jsonError = isJson && (format === "text" || format === "crlf") ? jsonErrorOf(text) : undefined;
  const action = useAction();
  const save = submitHandler(() => {
    if (jsonError !== undefined && !confirm("The value is not valid JSON. Save it anyway?")) return;
    action.run(async () => {
      await call("put", edited);
      onDone();
      if (isNew) goTo("keys", { key });
    });
  });
  return (
    <Dialog
      title={isNew ? "New key" : "Edit value"}
      question={key === name && text === original.text ? undefined : "Discard the text that you have typed?"}
      onClose={onClose}
    >
      <Loader of={loaded}>
        {() => (
          <form class="stack" onSubmit={save}>
            <label>
              Key
              <input
                name="key"
                class="key"
                value={key}
                readOnly={!isNew}
                required
                onInput={({ currentTarget }) => type({ key: currentTarget.value })}
              />
            </label>
            {key.includes("\\") && <small>In a key, \\ stands for a backslash, and \xff for a byte.</small>}
            <label>
              {valueLabels[format]}
              <textarea
                name="value"
                rows={14}
                spellcheck={false}
                value={text}
                onInput={({ currentTarget }) => type({ text: currentTarget.value })}
              />
            </label>
            {jsonError && <Notice tone="warning">The value is not valid JSON: {jsonError}</Notice>}
            {action.error && <Notice tone="critical">{action.error}</Notice>}
            <div class="toolbar">
              {isNew ? (
                <label class="check">
                  <input
                    type="checkbox"
                    onChange={({ currentTarget }) => type({ format: currentTarget.checked ? "hex" : "text" })}
                  />
                  The value is in hexadecimal
                </label>
              ) : (
                <small>It is saved only if the key is still at revision {revision}.</small>
              )}
              <button type="submit" class="primary last" disabled={action.isBusy}>
                Save
              </button>
            </div>
          </form>
        )}
      </Loader>
    </Dialog>
  );
}

function jsonErrorOf(text: string): string | undefined {
  try {
    JSON.parse(text);
    return undefined;
  } catch (error) {
    return (error as SyntaxError).message;
  }
}

/** With `shownRevision`, deletes one key if it is still at that revision. Otherwise deletes a prefix. */
export function DeleteDialog({
  name: key,
  shownRevision,
  onClose,
  onDone,
}: Props & { readonly shownRevision?: number }) {
  const isPrefix = shownRevision === undefined;
  const counted = useCall("count", { key, isPrefix });
  const action = useAction();
  const remove = (revision: number) =>
    action.run(() =>
      call("delete", { key, isPrefix, revision: shownRevision ?? revision }).then(onDone, (error) => {
        counted.reload();
        throw error;
      }),
    );
  return (
    <Dialog title={isPrefix ? "Delete prefix" : "Delete key"} onClose={onClose}>
      <Loader of={counted}>
        {({ count, revision }) => (
          <div class="stack">
            <p>
              This deletes <Scope name={key} isPrefix={isPrefix} />
              {isPrefix ? `: ${countText(count, "key")}.` : `, if it is still at revision ${shownRevision}.`}
            </p>
            <small>
              Until the next compaction, you can restore {isPrefix ? "them" : "it"} on the History page, from
              revision {revision}. A key with a lease can be restored only while that lease exists.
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
      </Loader>
    </Dialog>
  );
}
