// Shows how a version of a key differs from the one before it.

import { diffLines } from "diff";
import { useState } from "preact/hooks";
import type { Version } from "../../calls.ts";
import { call } from "../api.ts";
import { countText } from "../format.ts";
import { useLoad } from "../hooks.ts";
import { Card, Empty, Notice, Shown } from "./layout.tsx";
import { RevealButton } from "./value.tsx";

const contextLines = 4;
const diffMs = 1_000;

interface Part {
  readonly kind: "added" | "removed" | "same" | "folded";
  readonly text: string;
}

export function Diff({ name: key, version }: { readonly name: string; readonly version: Version }) {
  const [reveal, setReveal] = useState(false);
  const loaded = useLoad(JSON.stringify([key, version.revision, reveal]), async ({ stop }) => {
    const after = await call(
      "value",
      { key, revision: version.readableAt, format: "auto", reveal },
      { stop },
    );
    const request = { key, revision: version.revision - 1, format: after?.format ?? "auto", reveal } as const;
    // The earlier version may have been compacted.
    const before =
      version.version === 1 ? null : await call("value", request, { stop }).catch((error: Error) => error);
    const [older, note] = before instanceof Error ? [null, before.message] : [before, undefined];
    const parts =
      note === undefined
        ? partsOf(older?.text ?? "", after?.text ?? "")
        : [{ kind: "same", text: after?.text ?? "" }];
    const hasSecret = [older, after].some((value) => value !== null && value.secret !== "none");
    return { parts, note, hasSecret, isTruncated: older?.isTruncated || after?.isTruncated };
  });
  const what = version.version === 0 ? "Deleted" : version.version === 1 ? "Created" : "Changed";
  return (
    <Card
      title={`${what} at revision ${version.revision}`}
      aside={loaded.data?.hasSecret && <RevealButton isRevealed={reveal} onChange={setReveal} />}
    >
      <Shown of={loaded}>
        {({ parts, note, hasSecret, isTruncated }) => (
          <>
            {note && <Notice>There is nothing to compare with. {note}</Notice>}
            {isTruncated && <Notice>Only the start of the value is compared.</Notice>}
            {note === undefined && !parts.some(({ kind }) => kind === "added" || kind === "removed") ? (
              <Empty title="No visible difference">
                {hasSecret && !reveal && "The Secret's data is masked."}
              </Empty>
            ) : (
              <pre class="diff">
                {parts.map(({ kind, text }, i) => (
                  <span key={i} class={kind}>
                    {text}
                  </span>
                ))}
              </pre>
            )}
          </>
        )}
      </Shown>
    </Card>
  );
}

/** Each line starts with "+", "-" or a space. Values that take too long to compare count as replaced. */
function partsOf(before: string, after: string): Part[] {
  const ended = (text: string) => (text === "" || text.endsWith("\n") ? text : `${text}\n`);
  const changes = diffLines(ended(before), ended(after), { timeout: diffMs }) ?? [
    { value: ended(before), added: false, removed: true },
    { value: ended(after), added: true, removed: false },
  ];
  return changes.flatMap(({ value, added, removed }): Part[] => {
    const lines = value
      .split("\n")
      .slice(0, -1)
      .map((line) => `${added ? "+" : removed ? "-" : " "} ${line}`);
    const kind = added ? "added" : removed ? "removed" : "same";
    const hidden = lines.length - 2 * contextLines;
    if (kind !== "same" || hidden < 3) return [{ kind, text: lines.join("\n") }];
    return [
      { kind, text: lines.slice(0, contextLines).join("\n") },
      { kind: "folded", text: countText(hidden, "unchanged line") },
      { kind, text: lines.slice(-contextLines).join("\n") },
    ];
  });
}
