// The key tree. Each expanded prefix loads one page of names, so the store's size does not matter. Sizes load later.

import { useEffect, useState } from "preact/hooks";
import type { Child } from "../../calls.ts";
import { call } from "../api.ts";
import { bytesText, countText, isBefore, prefixesOf, relativeName } from "../format.ts";
import { useAbout, useCall, useLoad } from "../hooks.ts";
import { separator } from "../route.ts";
import { Icon } from "./icon.tsx";
import { Empty, Loader, markSpaces, scrollTo } from "./layout.tsx";

interface Props {
  readonly root: string;
  /** The revision to show; 0 means the current revision. */
  readonly revision: number;
  readonly selected: Child | undefined;
  readonly tick: number;
  readonly linkOf: (name: Child) => string;
}

interface Tree extends Props {
  /** The prefixes that were opened (true) or closed (false). */
  readonly opened: ReadonlyMap<string, boolean>;
  readonly toggle: (prefix: string, isOpen: boolean) => void;
}

export function KeyTree(props: Props) {
  const [opened, setOpened] = useState<Tree["opened"]>(new Map());
  const { selected } = props;
  useEffect(() => {
    const above = prefixesOf(selected?.key ?? "");
    // Do not expand the selected prefix itself if a click has already expanded or collapsed it.
    const isChosen = (prefix: string, old: Tree["opened"]) =>
      selected?.isPrefix && prefix === selected.key && old.has(prefix);
    setOpened(
      (old) =>
        new Map([...old, ...above.filter((one) => !isChosen(one, old)).map((one) => [one, true] as const)]),
    );
  }, [selected?.key, selected?.isPrefix]);
  const toggle: Tree["toggle"] = (prefix, isOpen) => setOpened((old) => new Map(old).set(prefix, isOpen));
  return (
    <div class="tree" role="tree" aria-label="Keys" onKeyDown={(event) => handleTreeKey(event, toggle)}>
      <Children tree={{ ...props, opened, toggle }} prefix={props.root} start="" level={1} />
    </div>
  );
}

/** One page of a prefix's children, followed by the next page or by a button for it. If the selected key is further down,
 * a page that starts with it follows the button. */
function Children({
  tree,
  prefix,
  start,
  level,
}: {
  readonly tree: Tree;
  readonly prefix: string;
  readonly start: string;
  readonly level: number;
}) {
  const { revision, selected, tick } = tree;
  const names = useCall("names", { prefix, separator, start, revision }, tick);
  const { kind, allowsWrites } = useAbout();
  const howToWrite = allowsWrites
    ? 'To add one, use "New key".'
    : 'To add one, run "etcdlike put KEY VALUE", or start the console with --allow-writes.';
  const limit = kind === "etcd" || revision > 0 ? 0 : (names.data?.items.length ?? 0);
  const figures = useLoad(
    JSON.stringify([prefix, start, limit > 0]),
    // The sizes also include deleted children, so request more of them than there are listed children.
    async (options) =>
      limit === 0 ? [] : call("figures", { prefix, separator, start, limit: limit + 50 }, options),
    tick,
  );
  const [showsMore, setShowsMore] = useState(false);
  const [skipTo, setSkipTo] = useState("");
  const last = names.data?.next ? names.data.items.at(-1)?.key : undefined;
  const isLater = (key: string) => last !== undefined && isBefore(last, key);
  useEffect(() => {
    if (!selected?.key.startsWith(prefix)) return;
    const child = prefixesOf(selected.key).find(({ length }) => length > prefix.length) ?? selected.key;
    if (isLater(child) && (!isLater(skipTo) || isBefore(child, skipTo))) setSkipTo(child);
  }, [selected?.key, last]);
  const idOf = ({ key, isPrefix }: Child) => `${isPrefix} ${key}`;
  const sizes = new Map(figures.data?.map((one) => [idOf(one), one]));
  const indent = { paddingLeft: `${Math.min(level, 16) * 14 - 6}px` };
  return (
    <Loader of={names}>
      {({ items, next }) => (
        <>
          {items.length === 0 && level === 1 && start === "" && (
            <Empty title="No keys">
              {revision > 0
                ? "The prefix had no keys at this revision."
                : `The store has no keys that you may read. ${kind === "snapshot" ? "" : howToWrite}`}
            </Empty>
          )}
          {items.map((name, i) => {
            const { key, isPrefix } = name;
            const isOpen = isPrefix && (tree.opened.get(key) ?? (items.length === 1 && level < 8));
            const size = sizes.get(idOf(name));
            const isSelected = selected !== undefined && idOf(selected) === idOf(name);
            return (
              <div key={idOf(name)} role="none">
                <a
                  ref={isSelected ? scrollTo : null}
                  role="treeitem"
                  href={tree.linkOf(name)}
                  title={key.slice(0, 500)}
                  style={indent}
                  tabIndex={isSelected || (i === 0 && level === 1) ? 0 : -1}
                  aria-level={level}
                  aria-selected={isSelected}
                  aria-expanded={isPrefix ? isOpen : undefined}
                  data-prefix={isPrefix ? key : undefined}
                  onClick={() => isPrefix && tree.toggle(key, !isOpen)}
                >
                  <Icon name={isPrefix ? (isOpen ? "open" : "closed") : "key"} />
                  <span class="key">{markSpaces(relativeName(prefix, key).slice(0, 500))}</span>
                  {size && (
                    <small>
                      {isPrefix && `${countText(size.keyCount, "key")} · `}
                      {bytesText(size.liveBytes)}
                    </small>
                  )}
                </a>
                {isOpen && <Children tree={tree} prefix={key} start="" level={level + 1} />}
              </div>
            );
          })}
          {next !== "" && showsMore && <Children tree={tree} prefix={prefix} start={next} level={level} />}
          {next !== "" && !showsMore && (
            <button
              type="button"
              role="treeitem"
              class="more"
              style={indent}
              aria-level={level}
              aria-selected={false}
              onClick={() => setShowsMore(true)}
            >
              Show more
            </button>
          )}
          {!showsMore && isLater(skipTo) && (
            <Children key={skipTo} tree={tree} prefix={prefix} start={skipTo} level={level} />
          )}
        </>
      )}
    </Loader>
  );
}

/** Handles the keyboard navigation of the ARIA tree pattern. */
function handleTreeKey(event: KeyboardEvent, toggle: Tree["toggle"]): void {
  const items = [...(event.currentTarget as Element).querySelectorAll<HTMLElement>("[role=treeitem]")];
  const item = event.target as HTMLElement;
  const at = items.indexOf(item);
  const { prefix } = item.dataset;
  const isOpen = item.ariaExpanded === "true";
  const parent = () =>
    items.slice(0, at).findLast(({ ariaLevel }) => Number(ariaLevel) < Number(item.ariaLevel));
  const effects: Record<string, () => void> = {
    ArrowDown: () => items[at + 1]?.focus(),
    ArrowUp: () => items[at - 1]?.focus(),
    Home: () => items[0]?.focus(),
    End: () => items.at(-1)?.focus(),
    ArrowRight: () => prefix !== undefined && (isOpen ? items[at + 1]?.focus() : toggle(prefix, true)),
    ArrowLeft: () => (prefix !== undefined && isOpen ? toggle(prefix, false) : parent()?.focus()),
  };
  const effect = event.altKey ? undefined : effects[event.key];
  if (effect === undefined || at < 0) return;
  event.preventDefault();
  effect();
}
