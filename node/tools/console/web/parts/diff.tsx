// Shows the diff between a version of a key and the previous version.

import { diffLines } from "diff";
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { Format, Value, Version } from "../../calls.ts";
import { call } from "../api.ts";
import { countText } from "../format.ts";
import { useLoad } from "../hooks.ts";
import { Card, Empty, Loader, markSpaces, Notice } from "./layout.tsx";
import { Formats, RevealButton } from "./value.tsx";

const contextLines = 4;
const diffTimeoutMs = 1_000;

interface Part {
  readonly kind: "added" | "removed" | "same" | "folded";
  readonly text: string;
}

interface Comparison {
  readonly parts: readonly Part[];
  /** Why the earlier version could not be read. */
  readonly note: string | undefined;
  readonly shown: Value | null;
  readonly hasSecret: boolean;
  readonly isTruncated: boolean;
  /** True if the whole values were compared as hex, so that an empty diff proves that their bytes are equal. */
  readonly isIdentical: boolean;
}

interface Props {
  readonly name: string;
  readonly version: Version;
  readonly children: ComponentChildren;
}

export function Diff({ name: key, version, children }: Props) {
  const [reveal, setReveal] = useState(false);
  const [format, setFormat] = useState<Format | "auto">("auto");
  const loaded = useLoad(JSON.stringify([reveal, format]), ({ stop }) =>
    loadDiff(version, format, (revision, format) =>
      call("value", { key, revision, format, reveal }, { stop }),
    ),
  );
  const what = version.version === 0 ? "Deleted" : version.version === 1 ? "Created" : "Changed";
  const { shown, hasSecret } = loaded.data ?? {};
  return (
    <Card
      title={`${what} at revision ${version.revision}`}
      aside={
        <>
          {shown && <Formats formats={shown.formats} format={shown.format} onChange={setFormat} />}
          {hasSecret && <RevealButton isRevealed={reveal} onChange={setReveal} />}
          {children}
        </>
      }
    >
      <Loader of={loaded}>
        {({ parts, note, isTruncated, isIdentical }) => (
          <>
            {note && <Notice>There is nothing to compare with. {note}</Notice>}
            {isTruncated && <Notice>Only the start of the value is compared.</Notice>}
            {parts.length === 0 ? (
              <Empty title="The value is empty" />
            ) : note === undefined && !parts.some(({ kind }) => kind === "added" || kind === "removed") ? (
              <Empty
                title={
                  isIdentical
                    ? "The key was written again with the same value"
                    : "No difference in this format"
                }
              >
                {hasSecret && !reveal && "The Secret's data is masked."}
              </Empty>
            ) : (
              <pre class="diff">
                {parts.map(({ kind, text }, i) => (
                  <span key={i} class={kind}>
                    {kind === "same" ? text : markSpaces(text)}
                  </span>
                ))}
              </pre>
            )}
          </>
        )}
      </Loader>
    </Card>
  );
}

/** Diffs a version against its predecessor. With "auto", tries JSON, text and hex in turn until a difference shows. */
async function loadDiff(
  version: Version,
  wanted: Format | "auto",
  read: (revision: number, format: Format | "auto") => Promise<Value | null>,
  fallbacks: readonly Format[] = wanted === "auto" ? ["json", "text", "hex"] : [],
): Promise<Comparison> {
  const after = await read(version.readableAt, wanted);
  // The earlier version may have been compacted.
  const earlier =
    version.version === 1
      ? null
      : await read(version.revision - 1, after?.format ?? wanted).catch((error: Error) => error);
  const [before, note] = earlier instanceof Error ? [null, earlier.message] : [earlier, undefined];
  const values = [before, after].filter((value) => value !== null);
  const endingsDiffer = new Set(values.map(({ editFormat }) => editFormat === "crlf")).size > 1;
  const [older = "", newer = ""] = [before, after].map((value) =>
    endingsDiffer && value?.editFormat === "crlf" && value.format === "text"
      ? value.text.replaceAll("\n", "\\u000d\n")
      : value?.text,
  );
  const [next, ...rest] = fallbacks;
  const hidesChange =
    older === newer || before?.format !== after?.format || (endingsDiffer && wanted !== "text");
  if (values.length === 2 && hidesChange && next !== undefined) return loadDiff(version, next, read, rest);
  const isTruncated = values.some((value) => value.isTruncated);
  return {
    parts: note === undefined ? partsOf(older, newer) : [{ kind: "same", text: newer }],
    note,
    shown: after ?? before,
    hasSecret: values.some(({ secret }) => secret !== "none"),
    isTruncated,
    isIdentical: !isTruncated && values.every(({ format }) => format === "hex"),
  };
}

/** Returns a line diff with "+", "-" and space prefixes. On a timeout, the whole value is shown as replaced. */
function partsOf(before: string, after: string): Part[] {
  // The final newline is shown if only one of the values has it.
  const end = before !== "" && after !== "" && before.endsWith("\n") !== after.endsWith("\n") ? "↵\n" : "\n";
  const ended = (text: string) => (text.endsWith("\n") ? text.slice(0, -1) + end : text && `${text}\n`);
  const changes = diffLines(ended(before), ended(after), { timeout: diffTimeoutMs }) ?? [
    { value: ended(before), added: false, removed: true },
    { value: ended(after), added: true, removed: false },
  ];
  return changes.flatMap(({ value, added, removed }): Part[] => {
    const lines = value
      .split("\n")
      .slice(0, -1)
      .map((line) => `${added ? "+" : removed ? "-" : " "}${line && ` ${line}`}`);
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
