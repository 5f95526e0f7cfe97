// Plans the undo of a prefix or of one key.

import type { Span } from "../../common/etcd-client/key-pages.ts";
import type { MemberClient } from "../../common/etcd-client/member-client.ts";
import { keyText } from "../../lib/text/key-text.ts";
import type { StepFile } from "./step-file.ts";
import { applyUndo, keysInCluster, planUndo } from "./undo.ts";
import type { OldState } from "./undo-past.ts";
import { leaseGoneText, type UndoPlan } from "./undo-plan.ts";

export interface PlanInput {
  readonly client: MemberClient;
  readonly past: OldState;
  /** The cluster's revision with which the old state is compared. */
  readonly revision: number;
  /** An empty file, which stays open as long as the plan is used. */
  readonly file: StepFile;
  readonly onProgress: (text: string) => void;
}

export async function planSpan(span: Span, input: PlanInput): Promise<UndoPlan> {
  const { client, past, revision, file, onProgress } = input;
  const sides = { past: past.reader.keys(span), present: keysInCluster(client, span, revision) };
  for await (const step of planUndo(sides, client, past.checkHistory)) {
    file.add(step);
    onProgress(`compared the keys up to ${keyText(step.kv.key)}`);
  }
  return {
    *entries() {
      for (const { action, kv } of file.steps())
        yield action === "leaseGone"
          ? { action: "skip", key: kv.key, reason: leaseGoneText }
          : { action, key: kv.key };
    },
    notes: [],
    blocker: undefined,
    recheck: async () => ({
      apply: (onOutcome) => applyUndo(file.steps(), client, onOutcome),
      findDeletedAgain: async () => [],
    }),
  };
}
