// A key's versions with their differences, or a prefix as it was at a revision.

import { useState } from "preact/hooks";
import type { Version, Versions } from "../../calls.ts";
import { call } from "../api.ts";
import { bytesText } from "../format.ts";
import { useAbout, useAction, useFollow, useLoad } from "../hooks.ts";
import { Diff } from "../parts/diff.tsx";
import { KeyTree } from "../parts/key-tree.tsx";
import { Card, Empty, Notice, Shown, submitted } from "../parts/layout.tsx";
import { UndoDialog } from "../parts/undo.tsx";
import { ValuePane } from "../parts/value.tsx";
import { goTo, linkTo, type Place } from "../route.ts";

export function HistoryPage({ place }: { readonly place: Place }) {
  const { key, prefix, revision } = place;
  const tabs = (
    <div class="segments">
      <a href={linkTo("history", { key })} aria-current={prefix === undefined}>
        A key
      </a>
      <a
        href={linkTo("history", { prefix: prefix ?? key?.replace(/[^/]*$/, "") ?? "", revision })}
        aria-current={prefix !== undefined}
      >
        A prefix
      </a>
    </div>
  );
  if (prefix !== undefined) return <PrefixHistory tabs={tabs} place={place} prefix={prefix} />;
  return (
    <>
      <form class="toolbar" onSubmit={submitted((field) => goTo("history", { key: field("key") }))}>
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
        <KeyHistory key={key} name={key} revision={revision} />
      )}
    </>
  );
}

const endings: Readonly<Record<Versions["end"], string>> = {
  more: "Older versions exist.",
  created: "The key was created here.",
  compacted: "Older versions have been compacted.",
  missing: "No version of this key is stored.",
};

function KeyHistory({
  name: key,
  revision,
}: {
  readonly name: string;
  readonly revision: number | undefined;
}) {
  // The list goes back from this revision. "all" includes deletions and what came before them.
  const [from, setFrom] = useState<number | "all">(0);
  const listed = useLoad(
    String(from),
    async ({ stop }) => {
      const found = from === "all" ? undefined : await call("versions", { key, revision: from }, { stop });
      return found === undefined || found.end === "missing" ? call("changes", { key }, { stop }) : found;
    },
    useFollow(key, false, from === 0),
  );
  const linked = useLoad(String(revision), async ({ stop }) => {
    if (revision === undefined || listed.data?.items.some((one) => one.revision === revision)) return null;
    return (await call("versions", { key, revision }, { stop })).items[0] ?? null;
  });
  return (
    <Shown of={listed}>
      {({ items, end }) => {
        const selected: Version | undefined =
          items.find((one) => one.revision === revision) ?? linked.data ?? items[0];
        if (selected === undefined)
          return (
            <div class="card">
              <Empty title="No history">{endings[end]}</Empty>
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
                    aria-current={one === selected}
                  >
                    <span>Revision {one.revision}</span>
                    <small>
                      {one.version === 0 ? "deleted" : `version ${one.version} · ${bytesText(one.bytes)}`}
                    </small>
                  </a>
                ))}
                <small>{endings[end]}</small>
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
            <Diff key={selected.revision} name={key} version={selected} />
          </div>
        );
      }}
    </Shown>
  );
}

function PrefixHistory({
  tabs,
  place: { key, revision },
  prefix,
}: {
  readonly tabs: preact.JSX.Element;
  readonly place: Place;
  readonly prefix: string;
}) {
  const { kind } = useAbout();
  const action = useAction();
  const [isUndoing, setIsUndoing] = useState(false);
  const show = submitted((field) =>
    action.run(async () => {
      const time = field("time");
      const at =
        time === ""
          ? Number(field("revision"))
          : await call("revisionAt", { timeMs: new Date(time).getTime() });
      if (at === 0)
        throw new Error(kind === "etcdlike" ? "Enter a revision or a time." : "Enter a revision.");
      goTo("history", { prefix: field("prefix"), revision: at });
    }),
  );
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
        />
        {kind === "etcdlike" && (
          <label class="check">
            or time
            <input name="time" type="datetime-local" step={1} />
          </label>
        )}
        <button type="submit" class="primary" disabled={action.isBusy}>
          Show
        </button>
        {revision !== undefined && kind !== "snapshot" && (
          <button type="button" onClick={() => setIsUndoing(true)}>
            Preview undo
          </button>
        )}
      </form>
      {action.error && <Notice tone="critical">{action.error}</Notice>}
      {revision === undefined ? (
        <div class="card">
          <Empty title="Choose a revision">
            You will see the keys as they were then.
            {kind === "etcd" && " Looking up a revision by time needs an etcdlike server."}
          </Empty>
        </div>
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
            <ValuePane key={key} name={key} revision={revision} tick={0} />
          )}
        </div>
      )}
      {isUndoing && revision !== undefined && (
        <UndoDialog prefix={prefix} revision={revision} onClose={() => setIsUndoing(false)} />
      )}
    </>
  );
}
