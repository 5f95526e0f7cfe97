// The key tree. Each expanded prefix loads one page of names, so the store's size does not matter. Sizes load later.

import { useEffect, useState } from "preact/hooks";
import type { Name } from "../../calls.ts";
import { call } from "../api.ts";
import { bytesText, countText, isBefore, nameBelow, prefixesOf } from "../format.ts";
import { useAbout, useCall, useLoad } from "../hooks.ts";
import { separator } from "../route.ts";
import { Icon } from "./icon.tsx";
import { Empty, marked, Shown, scrollTo } from "./layout.tsx";

interface Props {
  readonly root: string;
  /** 0 is the current revision. */
  readonly revision: number;
  readonly selected: Name | undefined;
  readonly tick: number;
  readonly linkOf: (name: Name) => string;
}

interface Tree extends Props {
  /** The prefixes that were opened (true) or closed (false). */
  readonly choices: ReadonlyMap<string, boolean>;
  readonly choose: (prefix: string, isOpen: boolean) => void;
}

export function KeyTree(props: Props) {
  const [choices, setChoices] = useState<Tree["choices"]>(new Map());
  const { selected } = props;
  useEffect(() => {
    const above = prefixesOf(selected?.key ?? "");
    // A click on a prefix has already opened or closed it.
    const isChosen = (prefix: string, old: Tree["choices"]) =>
      selected?.isPrefix && prefix === selected.key && old.has(prefix);
    setChoices(
      (old) =>
        new Map([...old, ...above.filter((one) => !isChosen(one, old)).map((one) => [one, true] as const)]),
    );
  }, [selected?.key, selected?.isPrefix]);
  const choose: Tree["choose"] = (prefix, isOpen) => setChoices((old) => new Map(old).set(prefix, isOpen));
  return (
    <div class="tree" role="tree" aria-label="Keys" onKeyDown={(event) => move(event, choose)}>
      <Children tree={{ ...props, choices, choose }} prefix={props.root} start="" level={1} />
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
  const limit = useAbout().kind === "etcd" || revision > 0 ? 0 : (names.data?.items.length ?? 0);
  const figures = useLoad(
    JSON.stringify([prefix, start, limit > 0]),
    // The response also includes deleted children, so request more than the number of names.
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
  const idOf = ({ key, isPrefix }: Name) => `${isPrefix} ${key}`;
  const sizes = new Map(figures.data?.map((one) => [idOf(one), one]));
  const indent = { paddingLeft: `${Math.min(level, 16) * 14 - 6}px` };
  return (
    <Shown of={names}>
      {({ items, next }) => (
        <>
          {items.length === 0 && level === 1 && start === "" && (
            <Empty title="No keys">
              {revision > 0
                ? "The prefix had no keys at this revision."
                : "The store has no keys that you may read."}
            </Empty>
          )}
          {items.map((name, i) => {
            const { key, isPrefix } = name;
            const isOpen = isPrefix && (tree.choices.get(key) ?? (items.length === 1 && level < 8));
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
                  onClick={() => isPrefix && tree.choose(key, !isOpen)}
                >
                  <Icon name={isPrefix ? (isOpen ? "open" : "closed") : "key"} />
                  <span class="key">{marked(nameBelow(prefix, key).slice(0, 500))}</span>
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
    </Shown>
  );
}

/** Handles the keyboard navigation of the ARIA tree pattern. */
function move(event: KeyboardEvent, choose: Tree["choose"]): void {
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
    ArrowRight: () => prefix !== undefined && (isOpen ? items[at + 1]?.focus() : choose(prefix, true)),
    ArrowLeft: () => (prefix !== undefined && isOpen ? choose(prefix, false) : parent()?.focus()),
  };
  const effect = event.altKey ? undefined : effects[event.key];
  if (effect === undefined || at < 0) return;
  event.preventDefault();
  effect();
}
