// The History page: a key's versions with diffs, a prefix's recent changes, or a prefix at a past revision.

import { useState } from "preact/hooks";
import type { Version, Versions } from "../../calls.ts";
import { call } from "../api.ts";
import { bytesText, prefixesOf, timeText } from "../format.ts";
import { useAbout, useAction, useFollow, useLoad, useTimes } from "../hooks.ts";
import { Diff } from "../parts/diff.tsx";
import { KeyTree } from "../parts/key-tree.tsx";
import { Card, Empty, Loader, Notice, scrollTo, submitHandler } from "../parts/layout.tsx";
import { RecentChanges } from "../parts/recent-changes.tsx";
import { type Undo, UndoDialog } from "../parts/undo.tsx";
import { ValuePane } from "../parts/value.tsx";
import { goTo, linkTo, type RouteParams } from "../route.ts";

type OnUndo = (undo: Undo) => void;

export function HistoryPage({ params }: { readonly params: RouteParams }) {
  // The undo dialog's target is kept in separate state, so that neither a live update nor a navigation changes it.
  const [undo, setUndo] = useState<Undo | undefined>(undefined);
  return (
    <>
      <History params={params} onUndo={setUndo} />
      {undo && <UndoDialog undo={undo} onClose={() => setUndo(undefined)} />}
    </>
  );
}

function History({ params, onUndo }: { readonly params: RouteParams; readonly onUndo: OnUndo }) {
  const { key, prefix, revision } = params;
  const tabs = (
    <div class="segments">
      <a href={linkTo("history", { key })} aria-current={prefix === undefined}>
        A key
      </a>
      <a
        href={linkTo("history", { prefix: prefix ?? prefixesOf(key ?? "").at(-1) ?? "", revision })}
        aria-current={prefix !== undefined}
      >
        A prefix
      </a>
    </div>
  );
  if (prefix !== undefined)
    return <PrefixHistory tabs={tabs} params={params} prefix={prefix} onUndo={onUndo} />;
  return (
    <>
      <form class="toolbar" onSubmit={submitHandler((field) => goTo("history", { key: field("key") }))}>
        {tabs}
        <input
          name="key"
          class="key"
          key={key}
          defaultValue={key}
          aria-label="Key"
          placeholder="Key"
          required
        />
        <button type="submit" class="primary">
          Show
        </button>
      </form>
      {key === undefined ? (
        <div class="card">
          <Empty title="Enter a key">
            Its versions are kept until the next compaction, even if it was deleted.
          </Empty>
        </div>
      ) : (
        <KeyHistory key={key} name={key} revision={revision} onUndo={onUndo} />
      )}
    </>
  );
}

const endMessages: Readonly<Record<Versions["end"], string>> = {
  more: "Older versions exist.",
  created: "The key was created here.",
  compacted: "Older versions have been compacted.",
  missing: "No version of this key is stored.",
};

function KeyHistory({
  name: key,
  revision,
  onUndo,
}: {
  readonly onUndo: OnUndo;
  readonly name: string;
  readonly revision: number | undefined;
}) {
  // The newest revision to list, or 0 for the latest. "all" also lists deletions and the versions before them.
  const [from, setFrom] = useState<number | "all">(0);
  const listed = useLoad(
    String(from),
    async ({ stop }) => {
      const found = from === "all" ? undefined : await call("versions", { key, revision: from }, { stop });
      return found === undefined || found.end === "missing" ? call("changes", { key }, { stop }) : found;
    },
    useFollow(key, false, from === 0 || from === "all"),
  );
  const linked = useLoad(String(revision), async ({ stop }) => {
    if (revision === undefined) return undefined;
    const at = ({ items }: Versions) => items.find((one) => one.revision <= revision);
    const found =
      listed.data?.items.find((one) => one.revision === revision) ??
      at(await call("versions", { key, revision }, { stop })) ??
      at(await call("changes", { key }, { stop }));
    if (found === undefined)
      throw new Error(`The key did not exist at revision ${revision}, or that revision has been compacted.`);
    return found;
  });
  const times = useTimes(listed.data?.items.map((one) => one.revision) ?? []);
  const { allowsWrites } = useAbout();
  const restore = ({ version, revision, readableAt }: Version) =>
    onUndo({
      prefix: key,
      isKey: true,
      ...(version === 0 ? { revision: revision - 1 } : { revision: readableAt, shownRevision: revision }),
    });
  return (
    <Loader of={listed}>
      {({ items, end }) => {
        const selected =
          revision === undefined ? items[0] : (items.find((one) => one.revision === revision) ?? linked.data);
        if (items.length === 0)
          return (
            <div class="card">
              <Empty title="No history">{endMessages[end]}</Empty>
            </div>
          );
        return (
          <div class="split narrow">
            <Card title="Versions">
              <div class="tree results">
                {from !== 0 && (
                  <button type="button" class="more" onClick={() => setFrom(0)}>
                    Show the latest
                  </button>
                )}
                {items.map((one) => (
                  <a
                    key={one.revision}
                    href={linkTo("history", { key, revision: one.revision })}
                    ref={one.revision === revision ? scrollTo : null}
                    aria-current={one.revision === selected?.revision}
                  >
                    <div class="lines">
                      <span>Revision {one.revision}</span>
                      <small>{timeText(times[one.revision])}</small>
                    </div>
                    <small>
                      {one.version === 0 ? "deleted" : `version ${one.version} · ${bytesText(one.bytes)}`}
                    </small>
                  </a>
                ))}
                <small>{endMessages[end]}</small>
                {end === "more" && (
                  <button
                    type="button"
                    class="more"
                    onClick={() => setFrom((items.at(-1)?.revision ?? 1) - 1)}
                  >
                    Show older
                  </button>
                )}
                {end === "created" && from !== "all" && (
                  <button type="button" class="more" onClick={() => setFrom("all")}>
                    Look for earlier deletions
                  </button>
                )}
              </div>
            </Card>
            {selected === undefined ? (
              <div class="card">
                <Loader of={linked}>{() => null}</Loader>
              </div>
            ) : (
              <Diff key={selected.revision} name={key} version={selected}>
                {allowsWrites && (
                  <button type="button" onClick={() => restore(selected)}>
                    {selected.version === 0 ? "Restore the deleted value" : "Restore this version"}
                  </button>
                )}
              </Diff>
            )}
          </div>
        );
      }}
    </Loader>
  );
}

function PrefixHistory({
  tabs,
  params: { key, revision },
  prefix,
  onUndo,
}: {
  readonly onUndo: OnUndo;
  readonly tabs: preact.JSX.Element;
  readonly params: RouteParams;
  readonly prefix: string;
}) {
  const { kind, allowsWrites } = useAbout();
  const action = useAction();
  const show = submitHandler((field) =>
    action.run(async () => {
      const time = field("time");
      const at =
        time === ""
          ? Number(field("revision"))
          : await call("revisionAt", { timeMs: new Date(time).getTime() });
      const isUndo = field("intent") === "undo";
      if (at === 0 && isUndo)
        throw new Error(kind === "etcdlike" ? "Enter a revision or a time." : "Enter a revision.");
      goTo("history", { prefix: field("prefix"), revision: at || undefined });
      if (isUndo) onUndo({ prefix: field("prefix"), revision: at });
    }),
  );
  // Typing a revision clears the time field, and vice versa.
  const clearField = (name: string) => (event: Event) => {
    const other = (event.currentTarget as HTMLInputElement).form?.elements.namedItem(name);
    if (other instanceof HTMLInputElement) other.value = "";
  };
  return (
    <>
      <form class="toolbar" key={`${revision} ${prefix}`} onSubmit={show}>
        {tabs}
        <input
          name="prefix"
          class="key"
          defaultValue={prefix}
          aria-label="Prefix"
          placeholder="Prefix, or empty for all keys"
        />
        <input
          name="revision"
          type="number"
          min={1}
          max={1e15 - 1}
          defaultValue={revision?.toString()}
          aria-label="Revision"
          placeholder="Revision"
          onInput={clearField("time")}
        />
        {kind === "etcdlike" && (
          <label class="check">
            or time
            <input name="time" type="datetime-local" step={1} onInput={clearField("revision")} />
          </label>
        )}
        <button type="submit" class="primary" disabled={action.isBusy}>
          Show
        </button>
        {kind !== "snapshot" && (
          <button type="submit" name="intent" value="undo" disabled={action.isBusy}>
            Preview undo
          </button>
        )}
      </form>
      {action.error && <Notice tone="critical">{action.error}</Notice>}
      {revision === undefined ? (
        <RecentChanges key={prefix} prefix={prefix} />
      ) : (
        <div class="split" key={`${revision} ${prefix}`}>
          <Card title={`Keys at revision ${revision}`}>
            <KeyTree
              root={prefix}
              revision={revision}
              selected={key === undefined ? undefined : { key, isPrefix: false }}
              tick={0}
              linkOf={(name) => linkTo("history", { prefix, revision, key: name.isPrefix ? key : name.key })}
            />
          </Card>
          {key === undefined ? (
            <div class="card pane">
              <Empty title="Select a key" />
            </div>
          ) : (
            <ValuePane key={key} name={key} revision={revision} tick={0}>
              {allowsWrites && (
                <button type="button" onClick={() => onUndo({ prefix: key, isKey: true, revision })}>
                  Restore this version
                </button>
              )}
            </ValuePane>
          )}
        </div>
      )}
    </>
  );
}
