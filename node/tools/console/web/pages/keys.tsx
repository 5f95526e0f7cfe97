// The Keys page: the tree or the search results on the left, and the selected key or prefix on the right.

import { useState } from "preact/hooks";
import { countText } from "../format.ts";
import { useAbout, useCall, useFollow } from "../hooks.ts";
import { DeleteDialog, EditDialog } from "../parts/edit.tsx";
import { KeyTree } from "../parts/key-tree.tsx";
import { Empty, Loader, Path, scrollTo, submitHandler } from "../parts/layout.tsx";
import { ValuePane } from "../parts/value.tsx";
import { goTo, linkTo, type RouteParams } from "../route.ts";

export function KeysPage({ params: { key, prefix, search } }: { readonly params: RouteParams }) {
  const { kind, allowsWrites } = useAbout();
  const [isLive, setIsLive] = useState(true);
  const [writeCount, setWriteCount] = useState(0);
  const [isCreating, setIsCreating] = useState(false);
  const tick = useFollow("", true, isLive) + writeCount / 1024;
  const onWritten = () => {
    setIsCreating(false);
    setWriteCount((count) => count + 1);
  };
  const selected =
    key !== undefined ? { key, isPrefix: false } : prefix ? { key: prefix, isPrefix: true } : undefined;
  return (
    <div class="split">
      <section class="card pane" aria-label="Browse">
        <form
          class="card-head"
          onSubmit={submitHandler((field) => goTo("keys", { key, search: field("search") || undefined }))}
        >
          <input
            id="search"
            name="search"
            type="search"
            key={search}
            defaultValue={search}
            maxLength={256}
            aria-label="Search keys"
            placeholder="Search by substring or glob"
          />
          {kind !== "snapshot" && (
            <label class="check">
              <input type="checkbox" checked={isLive} onChange={() => setIsLive(!isLive)} />
              Live
            </label>
          )}
          {allowsWrites && (
            <button type="button" onClick={() => setIsCreating(true)}>
              New key
            </button>
          )}
        </form>
        {search === undefined ? (
          <KeyTree
            root=""
            revision={0}
            selected={selected}
            tick={tick}
            linkOf={(name) => linkTo("keys", { [name.isPrefix ? "prefix" : "key"]: name.key })}
          />
        ) : (
          <div class="tree results">
            <a href={linkTo("keys", { key })} class="more">
              Back to the tree
            </a>
            <Matches key={search} search={search} start="" selected={key} tick={tick} hasEarlier={false} />
          </div>
        )}
      </section>
      {key !== undefined ? (
        <ValuePane key={key} name={key} revision={0} tick={tick} onWritten={onWritten} />
      ) : prefix ? (
        <PrefixPane key={prefix} prefix={prefix} tick={tick} onWritten={onWritten} />
      ) : (
        <div class="card pane">
          <Empty title="Select a key">Use the arrow keys in the tree, or press / to search.</Empty>
        </div>
      )}
      {isCreating && (
        <EditDialog name={prefix ?? ""} onClose={() => setIsCreating(false)} onDone={onWritten} />
      )}
    </div>
  );
}

interface MatchesProps {
  readonly search: string;
  readonly start: string;
  readonly selected: string | undefined;
  readonly tick: number;
  readonly hasEarlier: boolean;
}

function Matches({ search, start, selected, tick, hasEarlier }: MatchesProps) {
  const found = useCall("search", { pattern: search, start }, tick);
  const [showsMore, setShowsMore] = useState(false);
  return (
    <Loader of={found}>
      {({ items, next }) => (
        <>
          {items.map((key) => (
            <a
              key={key}
              ref={key === selected ? scrollTo : null}
              href={linkTo("keys", { search, key })}
              title={key.slice(0, 500)}
              aria-current={key === selected}
            >
              <span class="key">{key.slice(0, 500)}</span>
            </a>
          ))}
          {items.length === 0 && next === "" && !hasEarlier && (
            <Empty title="No key matches">
              A pattern with * or ? must match the whole key, as in /app/*/config.
            </Empty>
          )}
          {next !== "" && showsMore && (
            <Matches
              search={search}
              start={next}
              selected={selected}
              tick={tick}
              hasEarlier={hasEarlier || items.length > 0}
            />
          )}
          {next !== "" && !showsMore && (
            <button type="button" class="more" onClick={() => setShowsMore(true)}>
              Search further
            </button>
          )}
        </>
      )}
    </Loader>
  );
}

function PrefixPane({
  prefix,
  tick,
  onWritten,
}: {
  readonly prefix: string;
  readonly tick: number;
  readonly onWritten: () => void;
}) {
  const counted = useCall("count", { key: prefix, isPrefix: true }, tick);
  const [isDeleting, setIsDeleting] = useState(false);
  const onDone = () => {
    setIsDeleting(false);
    onWritten();
  };
  return (
    <section class="card pane" aria-label="Prefix">
      <div class="card-head">
        <Path page="keys" path={prefix} />
        <a class="button" href={linkTo("usage", { prefix })}>
          Usage
        </a>
        <a class="button" href={linkTo("history", { prefix })}>
          History
        </a>
        {useAbout().allowsWrites && (
          <button type="button" class="danger" onClick={() => setIsDeleting(true)}>
            Delete
          </button>
        )}
      </div>
      <Loader of={counted}>
        {({ count }) => (
          <Empty title={countText(count, "key")}>
            Select one in the tree to see its value. History lists the recent changes.
          </Empty>
        )}
      </Loader>
      {isDeleting && <DeleteDialog name={prefix} onClose={() => setIsDeleting(false)} onDone={onDone} />}
    </section>
  );
}
