// The application shell: authentication, navigation, the theme and keyboard shortcuts.

import type { ComponentType } from "preact";
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import type { Unauthorized } from "../calls.ts";
import { logOut, rememberToken, setUnauthorizedHandler } from "./api.ts";
import { AboutContext, useAbout, useAction, useCall } from "./hooks.ts";
import { DemoPage } from "./pages/demo.tsx";
import { HistoryPage } from "./pages/history.tsx";
import { KeysPage } from "./pages/keys.tsx";
import { LeasesPage } from "./pages/leases.tsx";
import { Login } from "./pages/login.tsx";
import { OverviewPage } from "./pages/overview.tsx";
import { UsagePage } from "./pages/usage.tsx";
import { UsersPage } from "./pages/users.tsx";
import { Dialog } from "./parts/dialog.tsx";
import { Icon } from "./parts/icon.tsx";
import { Badge, CopyButton, Empty, Loader, Notice } from "./parts/layout.tsx";
import {
  leavePrompt,
  linkTo,
  type PageName,
  type RouteParams,
  separator,
  setSeparator,
  useRoute,
} from "./route.ts";

const allPages: readonly {
  name: PageName;
  title: string;
  Page: ComponentType<{ params: RouteParams }>;
  hasTree?: true;
}[] = [
  { name: "demo", title: "Demo", Page: DemoPage },
  { name: "overview", title: "Overview", Page: OverviewPage },
  { name: "keys", title: "Keys", Page: KeysPage, hasTree: true },
  { name: "history", title: "History", Page: HistoryPage, hasTree: true },
  { name: "usage", title: "Usage", Page: UsagePage, hasTree: true },
  { name: "leases", title: "Leases", Page: LeasesPage },
  { name: "users", title: "Users", Page: UsersPage },
];

const shortcuts = [
  ["/", "Search keys"],
  ["↑ ↓ Home End", "Move in the tree"],
  ["→ ←", "Open or close a prefix"],
  ["Enter", "Show a key"],
  ["t", "Switch between light and dark"],
  ["?", "Show this list"],
] as const;

const retryMs = 3_000;
const themeStorageKey = "etcdlike-theme";

function toggleTheme(): void {
  const { dataset } = document.documentElement;
  const isDark = dataset["theme"]
    ? dataset["theme"] === "dark"
    : matchMedia("(prefers-color-scheme: dark)").matches;
  dataset["theme"] = isDark ? "light" : "dark";
  localStorage.setItem(themeStorageKey, dataset["theme"]);
}

export function App() {
  const [denied, setDenied] = useState<Unauthorized | undefined>(undefined);
  useLayoutEffect(() => {
    // Do not show the login form while an editor has unsaved text, because the form would replace the editor.
    setUnauthorizedHandler((reason) => leavePrompt === undefined && setDenied(reason));
    document.documentElement.dataset["theme"] = localStorage.getItem(themeStorageKey) ?? "";
  }, []);
  return denied === undefined ? <Session /> : <Login denied={denied} onDone={() => setDenied(undefined)} />;
}

function Session() {
  const about = useCall("about", {});
  const isAccepted = about.data !== undefined;
  useEffect(() => {
    const timer = about.error === undefined ? undefined : setTimeout(about.reload, retryMs);
    return () => clearTimeout(timer);
  }, [about.error]);
  useEffect(() => (isAccepted ? rememberToken() : undefined), [isAccepted]);
  if (about.data === undefined)
    return (
      <main class="alone">
        <Loader of={about}>{() => null}</Loader>
      </main>
    );
  return (
    <AboutContext.Provider value={about.data}>
      <Layout />
    </AboutContext.Provider>
  );
}

function Layout() {
  const about = useAbout();
  const { page, params } = useRoute();
  const pages = allPages.filter(({ name }) => name !== "demo" || about.isDemo);
  const current = pages.find(({ name }) => name === page || page === "");
  const [showsHelp, setShowsHelp] = useState(false);
  const action = useAction();
  useEffect(() => {
    document.title = `${current?.title ?? "Not found"} · etcdlike console`;
  }, [current]);
  // An ordinary effect runs after the page is painted, and would miss a key that is pressed in between.
  useLayoutEffect(() => {
    const onKey = (event: KeyboardEvent) => {
      const isInField = (event.target as Element).closest("input, textarea, select, dialog") !== null;
      if (isInField || event.ctrlKey || event.metaKey || event.altKey) return;
      const numbered = pages[Number(event.key) - 1];
      if (numbered !== undefined) location.hash = linkTo(numbered.name);
      else if (event.key === "t") toggleTheme();
      else if (event.key === "?") setShowsHelp(true);
      else if (event.key === "/") focusSearch();
      else return;
      event.preventDefault();
    };
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, []);
  return (
    <div class="frame">
      <nav aria-label="Pages">
        <div class="brand">
          <img src="icon.svg" alt="" width="26" height="26" />
          etcdlike
        </div>
        {pages.map(({ name, title }) => (
          <a key={name} href={linkTo(name)} aria-current={name === current?.name ? "page" : undefined}>
            <Icon name={name} />
            {title}
          </a>
        ))}
        <div class="tools">
          <button type="button" onClick={toggleTheme}>
            <Icon name="theme" />
            Light or dark
          </button>
          <button type="button" onClick={() => setShowsHelp(true)}>
            <Icon name="keyboard" />
            Shortcuts
          </button>
        </div>
      </nav>
      <main>
        <header>
          <h1>{current?.title ?? "Not found"}</h1>
          <span class="place" title={about.place}>
            {about.place}
          </span>
          <Badge>{about.kind}</Badge>
          {about.user !== "" && <Badge>user {about.user}</Badge>}
          {about.allowsWrites ? <Badge tone="warning">writes allowed</Badge> : <Badge>read-only</Badge>}
          {current?.hasTree && (
            <label class="check">
              Separator
              <input
                class="key separator"
                defaultValue={separator}
                maxLength={1}
                title="The punctuation mark at which keys are split into prefixes"
                onFocus={({ currentTarget }) => currentTarget.select()}
                onInput={({ currentTarget }) => setSeparator(currentTarget.value, current.name, params)}
                onBlur={({ currentTarget }) => Object.assign(currentTarget, { value: separator })}
              />
            </label>
          )}
          <CopyButton
            noun="Link"
            title="The link does not contain your token"
            textOf={() => location.origin + location.pathname + linkTo(current?.name ?? "overview", params)}
          />
          {about.hasLogin && (
            <button type="button" onClick={() => action.run(() => logOut().then(() => location.reload()))}>
              Log out
            </button>
          )}
        </header>
        {action.error && <Notice tone="critical">{action.error}</Notice>}
        {current === undefined ? (
          <Empty title="There is no such page" />
        ) : (
          <current.Page key={separator} params={params} />
        )}
      </main>
      {showsHelp && (
        <Dialog title="Keyboard shortcuts" onClose={() => setShowsHelp(false)}>
          <dl class="shortcuts">
            {[[`1 to ${pages.length}`, "Go to a page"], ...shortcuts].map(([keys, effect]) => (
              <div key={keys}>
                <dt>
                  <kbd>{keys}</kbd>
                </dt>
                <dd>{effect}</dd>
              </div>
            ))}
          </dl>
        </Dialog>
      )}
    </div>
  );
}

function focusSearch(): void {
  const focus = () => document.getElementById("search")?.focus();
  if (document.getElementById("search") !== null) focus();
  else {
    addEventListener("hashchange", () => requestAnimationFrame(focus), { once: true });
    location.hash = linkTo("keys");
  }
}
