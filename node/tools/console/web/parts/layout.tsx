// Small elements that all pages use: cards, tables, badges, and the loading, empty and error states.

import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { prefixesOf, relativeName } from "../format.ts";
import { type LoadState, useAction } from "../hooks.ts";
import { linkTo, type PageName } from "../route.ts";

type Tone = "neutral" | "good" | "warning" | "critical" | "accent";

interface WithChildren {
  readonly children?: ComponentChildren;
}

export function Card({
  title,
  aside,
  children,
}: WithChildren & { readonly title: string; readonly aside?: ComponentChildren }) {
  return (
    <section class="card" aria-label={title}>
      <div class="card-head">
        <h2>{title}</h2>
        {aside}
      </div>
      {children}
    </section>
  );
}

export function Badge({ tone = "neutral", children }: WithChildren & { readonly tone?: Tone }) {
  return <span class={`badge ${tone}`}>{children}</span>;
}

export function Notice({ tone = "neutral", children }: WithChildren & { readonly tone?: Tone }) {
  return (
    <div class={`notice ${tone}`} role={tone === "critical" ? "alert" : "note"}>
      {children}
    </div>
  );
}

export function Empty({ title, children }: WithChildren & { readonly title: string }) {
  return (
    <div class="empty">
      <strong>{title}</strong>
      {children && <p>{children}</p>}
    </div>
  );
}

export function Progress({ text }: { readonly text: string }) {
  return (
    <div class="progress" role="status">
      <span class="spinner" />
      {text || "Loading"}
    </div>
  );
}

/** Renders the data once it has loaded, and otherwise the progress or the error. */
export function Loader<T>({
  of,
  children,
}: {
  readonly of: LoadState<T>;
  readonly children: (data: T) => ComponentChildren;
}) {
  const { data, error, progress, reload } = of;
  return (
    <>
      {error !== undefined && (
        <Notice tone="critical">
          <span>{error}</span>
          <button type="button" onClick={reload}>
            Try again
          </button>
        </Notice>
      )}
      {data !== undefined && children(data)}
      {progress !== undefined && (data === undefined || progress !== "") && <Progress text={progress} />}
    </>
  );
}

interface TableProps {
  readonly headings: readonly string[];
  readonly rows: readonly (readonly ComponentChildren[])[];
}

interface TableCardProps extends TableProps {
  readonly title: string;
  readonly aside?: ComponentChildren;
  /** The text that replaces a table without rows, and a hint below that text. */
  readonly none: string;
  readonly hint?: string;
}

export function TableCard({ title, aside, none, hint, ...table }: TableCardProps) {
  return (
    <Card title={title} aside={aside}>
      {table.rows.length === 0 ? <Empty title={none}>{hint}</Empty> : <Table {...table} />}
    </Card>
  );
}

/** Renders a table. A heading that starts with ">" marks a right-aligned column of numbers. */
export function Table({ headings, rows }: TableProps) {
  const classOf = (column: number) => (headings[column]?.startsWith(">") ? "number" : undefined);
  return (
    <div class="table">
      <table>
        <thead>
          <tr>
            {headings.map((heading, i) => (
              <th key={heading} class={classOf(i)}>
                {heading.replace(">", "")}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((cells, row) => (
            <tr key={row}>
              {cells.map((cell, i) => (
                <td key={headings[i]} class={classOf(i)}>
                  {cell}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** Draws a horizontal bar. `shares` are the widths of its solid and hatched parts, as fractions. */
export function Bar({
  shares,
  tone = "accent",
}: {
  readonly shares: readonly [number, number];
  readonly tone?: Tone;
}) {
  const [solid, hatched] = shares.map((share) => `${100 * Math.max(0, Math.min(1, share || 0))}%`);
  return (
    <span class={`bar ${tone}`}>
      <span style={{ width: solid }} />
      <span class="hatched" style={{ width: hatched }} />
    </span>
  );
}

/** Returns a table cell in the monospace font for keys. With `noWrap`, the text stays on one line. */
export function keyCell(text: string, { noWrap = false } = {}) {
  return <span class={noWrap ? "key whole" : "key"}>{text}</span>;
}

export function KeyLink({ name }: { readonly name: string }) {
  return (
    <a class="key" href={linkTo("keys", { key: name })}>
      {name}
    </a>
  );
}

/** Shows a key or prefix with a link for each of its prefixes. */
export function Path({
  page,
  path,
  root,
}: {
  readonly page: PageName;
  readonly path: string;
  readonly root?: string;
}) {
  const prefixes = prefixesOf(path);
  return (
    <div class="path">
      {root !== undefined && (
        <a class="root" href={linkTo(page)}>
          {root}
        </a>
      )}
      <span class="key">
        {prefixes.map((prefix, i) => (
          <a key={prefix} href={linkTo(page, { prefix })}>
            {relativeName(prefixes[i - 1] ?? "", prefix)}
          </a>
        ))}
        {markSpaces(path.slice(prefixes.at(-1)?.length ?? 0))}
      </span>
    </div>
  );
}

/** Names the keys that a deletion or an undo covers. */
export function Scope({ name, isPrefix }: { readonly name: string; readonly isPrefix: boolean }) {
  if (name === "") return <b>all keys in the store</b>;
  return (
    <>
      {isPrefix ? "all keys that start with " : "the key "}
      <b class="key">{markSpaces(name)}</b>
    </>
  );
}

const markedCharactersMax = 100_000;

/** Highlights invisible characters: trailing spaces, tabs, and unusual or zero-width spaces. */
export function markSpaces(text: string): ComponentChildren {
  if (text.length > markedCharactersMax) return text;
  return text
    .split(/((?<! ) +$|(?:[^\S\n ]|[\u00ad\u200b\u2060])+)/m)
    .map((part, i) => (i % 2 === 0 ? part : <mark key={i}>{part}</mark>));
}

/** A `ref` callback that scrolls the selected row of a list into view. */
export function scrollTo(row: HTMLElement | null): void {
  row?.scrollIntoView({ block: "nearest" });
}

export function CopyButton({
  noun,
  title,
  textOf,
}: {
  readonly noun: string;
  readonly title?: string;
  readonly textOf: () => string | Promise<string>;
}) {
  const action = useAction();
  const [isCopied, setIsCopied] = useState(false);
  useEffect(() => {
    const timer = isCopied ? setTimeout(() => setIsCopied(false), 3_000) : undefined;
    return () => clearTimeout(timer);
  }, [isCopied]);
  const copy = async () => {
    await navigator.clipboard.writeText(await textOf());
    setIsCopied(true);
  };
  return (
    <button type="button" title={action.error ?? title} onClick={() => action.run(copy)}>
      {action.error ? "Copy failed" : isCopied ? `${noun} copied` : `Copy ${noun.toLowerCase()}`}
    </button>
  );
}

/** Returns a submit handler that calls `use` with the form's fields, including the pressed button's value. */
export function submitHandler(use: (field: (name: string) => string) => void): (event: SubmitEvent) => void {
  return (event) => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget as HTMLFormElement, event.submitter);
    use((name) => String(fields.get(name) ?? ""));
  };
}
