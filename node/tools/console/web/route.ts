// The page's place is in the URL's fragment, such as #/keys?key=a, so that every view has a link.

import { useEffect, useState } from "preact/hooks";

export type PageName = "overview" | "keys" | "history" | "usage" | "leases" | "users";

export interface Place {
  readonly key?: string | undefined;
  readonly prefix?: string | undefined;
  readonly search?: string | undefined;
  readonly revision?: number | undefined;
  readonly start?: string | undefined;
}

export function linkTo(page: PageName, place: Place = {}): string {
  const fields = Object.entries(place).flatMap(([name, value]) =>
    value === undefined ? [] : `${name}=${encodeURIComponent(value).replaceAll("%2F", "/")}`,
  );
  return `#/${page}${fields.length === 0 ? "" : "?"}${fields.join("&")}`;
}

export function goTo(page: PageName, place: Place): void {
  location.hash = linkTo(page, place);
}

export function useRoute(): { readonly page: string; readonly place: Place } {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const note = () => setHash(location.hash);
    addEventListener("hashchange", note);
    note();
    return () => removeEventListener("hashchange", note);
  }, []);
  const [, page = "", query = ""] = /^#\/([^?]*)\??(.*)$/.exec(hash) ?? [];
  const fields = new URLSearchParams(query);
  const text = (name: string) => fields.get(name) ?? undefined;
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
