// The router. The current view is stored in the URL's fragment, such as #/keys?key=a, so that every view has a link.

import { useEffect, useLayoutEffect, useState } from "preact/hooks";

export type PageName = "overview" | "keys" | "history" | "usage" | "leases" | "users";

export interface RouteParams {
  readonly key?: string | undefined;
  readonly prefix?: string | undefined;
  readonly search?: string | undefined;
  readonly revision?: number | undefined;
  readonly start?: string | undefined;
}

const separatorItem = "etcdlike-separator";
/** One ASCII character that does not occur in key escape sequences. */
const separatorPattern = /^(?![A-Za-z0-9\\])[ -~]$/;

/** The character that ends a prefix. It comes from the link, or else from this browser's setting. */
export let separator = "/";
/** The confirmation prompt to show while leaving the page would lose the user's work. */
export let leaveQuestion: string | undefined;

/** Ignores a text that cannot be a separator. */
export function setSeparator(text: string, page: PageName, place: RouteParams): void {
  if (!separatorPattern.test(text)) return;
  separator = text;
  localStorage.setItem(separatorItem, text);
  history.replaceState(null, "", linkTo(page, place));
  dispatchEvent(new HashChangeEvent("hashchange"));
}

export const mayLeave = (): boolean => leaveQuestion === undefined || confirm(leaveQuestion);

/** Asks the user to confirm `question` before a navigation or a reload. */
export function useLeaveQuestion(question: string | undefined): void {
  useLayoutEffect(() => {
    if (question === undefined) return undefined;
    const ask = (event: Event) => event.preventDefault();
    leaveQuestion = question;
    addEventListener("beforeunload", ask);
    return () => {
      leaveQuestion = undefined;
      removeEventListener("beforeunload", ask);
    };
  }, [question]);
}

export function linkTo(page: PageName, place: RouteParams = {}): string {
  const fields = Object.entries({ ...place, separator: separator === "/" ? undefined : separator }).flatMap(
    ([name, value]) =>
      value === undefined ? [] : `${name}=${encodeURIComponent(value).replaceAll("%2F", "/")}`,
  );
  return `#/${page}${fields.length === 0 ? "" : "?"}${fields.join("&")}`;
}

export function goTo(page: PageName, place: RouteParams): void {
  location.hash = linkTo(page, place);
}

export function useRoute(): { readonly page: string; readonly place: RouteParams } {
  const [{ hash }, setRoute] = useState({ hash: location.hash });
  useEffect(() => {
    const note = ({ oldURL }: HashChangeEvent) =>
      mayLeave() ? setRoute({ hash: location.hash }) : history.pushState(null, "", oldURL);
    addEventListener("hashchange", note);
    setRoute({ hash: location.hash });
    return () => removeEventListener("hashchange", note);
  }, []);
  const [, page = "", query = ""] = /^#\/([^?]*)\??(.*)$/.exec(hash) ?? [];
  const fields = new URLSearchParams(query);
  const text = (name: string) => fields.get(name) ?? undefined;
  separator =
    [text("separator"), localStorage.getItem(separatorItem)].find((one) =>
      separatorPattern.test(one ?? ""),
    ) ?? "/";
  return {
    page: page || "overview",
    place: {
      key: text("key") || undefined,
      prefix: text("prefix"),
      search: text("search") || undefined,
      revision: Number(/^\d{1,15}$/.exec(text("revision") ?? "")?.[0]) || undefined,
      start: text("start"),
    },
  };
}
