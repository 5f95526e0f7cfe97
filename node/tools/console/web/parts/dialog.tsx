// A modal dialog. The browser keeps the focus inside it, and closes it on Escape.

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { mayLeave, useLeavePrompt } from "../route.ts";

interface Props {
  readonly title: string;
  /** If set, the user must confirm this question before closing the dialog or leaving the page. */
  readonly question?: string | undefined;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

export function Dialog({ title, question, onClose, children }: Props) {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  useLeavePrompt(question);
  // A page cannot always prevent Escape from closing a dialog, so it is opened again instead.
  const handleClose = () => (mayLeave() ? onClose() : dialog.current?.showModal());
  const handleCancel = (event: Event) => {
    if (question === undefined || !event.cancelable) return;
    event.preventDefault();
    if (mayLeave()) onClose();
  };
  return (
    <dialog ref={dialog} aria-label={title} onClose={handleClose} onCancel={handleCancel}>
      <div class="card-head">
        <h2>{title}</h2>
        <button
          type="button"
          onClick={(event) => (question === undefined ? dialog.current?.close() : handleCancel(event))}
        >
          Close
        </button>
      </div>
      <div class="dialog-body">{children}</div>
    </dialog>
  );
}
