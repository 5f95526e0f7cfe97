// Plans the undo of a prefix or of one key.

import type { Span } from "../../common/etcd-client/key-pages.ts";
import { keyText } from "../../lib/text/key-text.ts";
import {
  applyUndo,
  isWrite,
  keysInCluster,
  type Outcome,
  type Permissions,
  planUndo,
  skipReasons,
} from "./undo.ts";
import type { PlanInput, UndoPlan } from "./undo-plan.ts";

export interface SpanOptions extends Permissions {
  readonly span: Span;
  /** The flags that select the span. */
  readonly flags: string;
}

export async function planSpan(
  { span, flags, ...permissions }: SpanOptions,
  input: PlanInput,
): Promise<UndoPlan> {
  const { client, past, revision, file, onProgress } = input;
  const sides = { past: past.reader.keys(span), present: keysInCluster(client, span, revision) };
  let [writeBytes, writeCount] = [0, 0];
  for await (const step of planUndo(sides, client, { ...permissions, onPair: past.checkHistory })) {
    file.add(step);
    writeBytes += isWrite(step.action) ? step.kv.key.length + step.kv.value.length : 0;
    writeCount += isWrite(step.action) ? 1 : 0;
    onProgress(`compared the keys up to ${keyText(step.kv.key)}`);
  }
  return {
    *entries() {
      for (const { action, kv } of file.steps())
        yield isWrite(action)
          ? { action, key: kv.key }
          : { action: "skip", key: kv.key, reason: skipReasons[action] };
    },
    notes: [],
    blocker: undefined,
    isPartial: false,
    writeBytes,
    writeCount,
    apply: (report) =>
      applyUndo(file.steps(), client, ({ kv: { key } }, outcome) =>
        report(
          outcome === "done" ? { action: "done", key } : { action: "skip", key, reason: reasonOf(outcome) },
        ),
      ),
    takingBack: (command) => `run: ${command(flags)}`,
  };
}

function reasonOf(outcome: Exclude<Outcome, "done">): string {
  return typeof outcome === "string" ? skipReasons[outcome] : `it cannot be written: ${outcome.details}`;
}
