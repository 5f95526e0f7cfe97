// The router. The current view is stored in the URL's fragment, such as #/keys?key=a, so that every view has a link.

import { useEffect, useLayoutEffect, useState } from "preact/hooks";

export type PageName = "overview" | "keys" | "history" | "usage" | "leases" | "users" | "demo";

export interface RouteParams {
  readonly key?: string | undefined;
  readonly prefix?: string | undefined;
  readonly search?: string | undefined;
  readonly revision?: number | undefined;
  readonly start?: string | undefined;
}

const separatorStorageKey = "etcdlike-separator";
/** Matches a valid separator: one ASCII character that does not occur in key escape sequences. */
const separatorPattern = /^(?![A-Za-z0-9\\])[ -~]$/;

/** The character that ends a prefix. It comes from the link, or else from this browser's setting. */
export let separator = "/";
/** The confirmation prompt for leaving the page; set only while leaving would lose the user's work. */
export let leavePrompt: string | undefined;

/** Changes the key separator and saves it in the browser. Ignores an invalid separator. */
export function setSeparator(text: string, page: PageName, params: RouteParams): void {
  if (!separatorPattern.test(text)) return;
  separator = text;
  localStorage.setItem(separatorStorageKey, text);
  history.replaceState(null, "", linkTo(page, params));
  dispatchEvent(new HashChangeEvent("hashchange"));
}

export const mayLeave = (): boolean => leavePrompt === undefined || confirm(leavePrompt);

/** Asks the user to confirm `question` before a navigation or a reload. */
export function useLeavePrompt(question: string | undefined): void {
  useLayoutEffect(() => {
    if (question === undefined) return undefined;
    const ask = (event: Event) => event.preventDefault();
    leavePrompt = question;
    addEventListener("beforeunload", ask);
    return () => {
      leavePrompt = undefined;
      removeEventListener("beforeunload", ask);
    };
  }, [question]);
}

export function linkTo(page: PageName, params: RouteParams = {}): string {
  const fields = Object.entries({ ...params, separator: separator === "/" ? undefined : separator }).flatMap(
    ([name, value]) =>
      value === undefined ? [] : `${name}=${encodeURIComponent(value).replaceAll("%2F", "/")}`,
  );
  return `#/${page}${fields.length === 0 ? "" : "?"}${fields.join("&")}`;
}

export function goTo(page: PageName, params: RouteParams): void {
  location.hash = linkTo(page, params);
}

export function useRoute(): { readonly page: string; readonly params: RouteParams } {
  const [{ hash }, setRoute] = useState({ hash: location.hash });
  useEffect(() => {
    const onChange = ({ oldURL }: HashChangeEvent) =>
      mayLeave() ? setRoute({ hash: location.hash }) : history.pushState(null, "", oldURL);
    addEventListener("hashchange", onChange);
    setRoute({ hash: location.hash });
    return () => removeEventListener("hashchange", onChange);
  }, []);
  const [, page = "", query = ""] = /^#\/([^?]*)\??(.*)$/.exec(hash) ?? [];
  const fields = new URLSearchParams(query);
  const text = (name: string) => fields.get(name) ?? undefined;
  separator =
    [text("separator"), localStorage.getItem(separatorStorageKey)].find((one) =>
      separatorPattern.test(one ?? ""),
    ) ?? "/";
  return {
    page,
    params: {
      key: text("key") || undefined,
      prefix: text("prefix"),
      search: text("search") || undefined,
      revision: Number(/^\d{1,15}$/.exec(text("revision") ?? "")?.[0]) || undefined,
      start: text("start"),
    },
  };
}
