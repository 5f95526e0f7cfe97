// Checks the documentation against the product: links resolve, the flags, chart values, metrics and exit codes
// that a page names exist, and the generated reference (test/docs) is up to date.

import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync, statSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { test } from "node:test";
import { parse, parseAllDocuments } from "yaml";
import { decide } from "../node/config/command-line.ts";
import { exitCodes } from "../node/lib/fatal.ts";
import { nodeId } from "../node/lib/ids.ts";
import { createMetrics } from "../node/observe/registry.ts";
import { program } from "../node/tools/commands.ts";
import { program as plugin } from "../operator/plugin/main.ts";
import { chartValues } from "./docs/chart-values.ts";
import { helpTexts } from "./docs/commands.ts";
import { example, exampleNames } from "./docs/examples.ts";
import { exitCodeRows } from "./docs/exit-codes.ts";
import { code, prose, table } from "./docs/markdown.ts";
import { referencePages } from "./docs/reference.ts";

const root = join(import.meta.dirname, "..");
const pages = new Map(
  globSync(["*.md", "docs/**/*.md", "charts/**/*.md"], { cwd: root }).map((path) => [
    path,
    readFileSync(join(root, path), "utf8"),
  ]),
);

const reference = await referencePages();

/** Returns the anchors that GitHub generates for a page's headings. */
function anchorsOf(page: string): ReadonlySet<string> {
  const headings = withoutCode(page).matchAll(/^#+ (.+)$/gm);
  return new Set(
    [...headings].map(([, text = ""]) =>
      text
        .toLowerCase()
        .replace(/[^\p{L}\p{N} _-]/gu, "")
        .replaceAll(" ", "-"),
    ),
  );
}

const withoutCode = (page: string): string => page.replace(/^ *```[\s\S]*?^ *```$/gm, "");

/** Returns the commands in a page's shell blocks, with continuation lines joined. */
function commandsOf(page: string): readonly string[] {
  const blocks = [...page.matchAll(/^ *```sh\n([\s\S]*?)^ *```$/gm)].map(([, block = ""]) => block);
  return blocks.flatMap((block) => block.replace(/\\\n\s*|^ +/gm, "").split("\n"));
}

const commands = [...pages].flatMap(([path, page]) => commandsOf(page).map((command) => ({ path, command })));

test("every link points to an existing file and heading", () => {
  const broken: string[] = [];
  for (const [path, page] of pages) {
    for (const [, target = ""] of withoutCode(page).matchAll(/\]\(([^)\s]+)\)/g)) {
      if (/^[a-z]+:/.test(target)) continue;
      const [file = "", anchor] = target.split("#");
      const place = file === "" ? path : relative(root, join(root, dirname(path), file));
      const exists = existsSync(join(root, place));
      const leadsToHeading =
        anchor === undefined ||
        (exists && statSync(join(root, place)).isFile() && anchorsOf(pages.get(place) ?? "").has(anchor));
      if (!exists || !leadsToHeading) broken.push(`${path}: ${target}`);
    }
  }
  assert.deepEqual(broken, []);
});

test("every file and directory that a page names exists", () => {
  const missing = [...pages].flatMap(([path, page]) =>
    [...page.matchAll(/`((?:node|operator|test|charts|crds|proto)\/[\w./-]*)`/g)]
      .map(([, place = ""]) => place)
      .filter((place) => !existsSync(join(root, place)))
      .map((place) => `${path}: ${place}`),
  );
  assert.deepEqual(missing, []);
});

test("the README links the manual's index, and the index links every page", () => {
  const indexPath = "docs/README.md";
  assert.ok(pages.get("README.md")?.includes(`](${indexPath})`));
  const index = pages.get(indexPath) ?? "";
  const manual = [...pages.keys()].filter((path) => path.startsWith("docs/") && path !== indexPath);
  assert.ok(manual.length > 10);
  assert.deepEqual(
    manual.filter((path) => !index.includes(`](${relative("docs", path)})`)),
    [],
  );
});

test("the index of the examples links each of them, and the README quotes them correctly", () => {
  const index = pages.get("docs/examples/README.md") ?? "";
  assert.deepEqual(
    exampleNames.filter((name) => !index.includes(`](${name})`)),
    [],
  );
  const quotes = [
    ...(pages.get("README.md") ?? "").matchAll(/-f docs\/examples\/([\w.-]+).*?```yaml\n(.*?)```/gs),
  ];
  assert.equal(quotes.length, 2);
  for (const [, name = "", yaml = ""] of quotes)
    assert.deepEqual(parse(yaml), parseAllDocuments(example(name)).at(-1)?.toJS());
});

test("the monitoring page lists every alert that has a runbook", () => {
  const section =
    /^## Alerts$.*?^\|(.*?)^## /ms.exec(pages.get("docs/operations/monitoring.md") ?? "")?.[1] ?? "";
  assert.deepEqual(
    [...section.matchAll(/`(\w+)`/g)].map(([, name]) => `Etcdlike${name}.md`).sort(),
    globSync("*.md", { cwd: join(root, "charts", "etcdlike", "runbooks") }).sort(),
  );
});

test("a member accepts every command line that a page shows", () => {
  const shown = commands.filter(({ command }) => /^etcdlike( --|$)/.test(command));
  assert.ok(shown.length > 0);
  for (const { path, command } of shown) {
    const argv = command.split(/\s+/).slice(1);
    const decision = decide({ argv, environment: {}, readFile: () => new Uint8Array() });
    assert.equal(decision.kind, "run", `${path}: ${command}`);
  }
});

test("subcommands have every flag that a page shows for them", async () => {
  const shown = commands.flatMap(({ path, command }) => {
    const match = /^etcdlike ((?:snapshot |archive |audit |storage )?[a-z][a-z-]*)( .*)?$/.exec(command);
    return match === null ? [] : [{ path, words: match[1] ?? "", rest: match[2] ?? "" }];
  });
  assert.ok(new Set(shown.map(({ words }) => words)).size >= 5);
  const helps = await helpTexts(program);
  for (const { path, words, rest } of shown) {
    const help = helps.get(`etcdlike ${words}`);
    assert.ok(help !== undefined, `${path}: there is no command ${words}`);
    for (const [flag] of rest.matchAll(/(?<= )--?[a-z][a-z-]*/g)) {
      assert.ok(help.includes(flag), `${path}: ${words} has no ${flag}`);
    }
  }
});

test("the chart has every value that a page sets", () => {
  const set = [...pages].flatMap(([page, text]) =>
    [...text.matchAll(/--set ([\w.]+)=/g)].map(([, path = ""]) => ({ page, path })),
  );
  assert.ok(set.length > 3);
  for (const { page, path } of set) {
    // The migration page sets values of the source cluster's etcd chart.
    const chart = page === "docs/kubernetes/migration.md" ? "test/nodes/etcd-chart" : "charts/etcdlike";
    let at: unknown = parse(readFileSync(join(root, chart, "values.yaml"), "utf8"));
    for (const part of path.split(".")) at = (at as Record<string, unknown> | undefined)?.[part];
    assert.notEqual(at, undefined, path);
  }
});

test("the generated reference is up to date", () => {
  const stale = [...reference]
    .filter(([path, { text }]) => readFileSync(join(root, path), "utf8") !== text)
    .map(([path]) => path);
  assert.deepEqual(stale, [], `run "npm run docs" to update ${stale.join(", ")}`);
});

test("every field, chart value, operator metric and flag has a description", () => {
  assert.deepEqual(
    [...reference].flatMap(([path, { undescribed }]) => undescribed.map((name) => `${path}: ${name}`)),
    [],
  );
});

test("the reference has every metric that the operator's source defines", () => {
  const text = reference.get("docs/reference/operator-metrics.md")?.text ?? "";
  const defined = globSync("operator/**/*.ts", { cwd: root, exclude: ["**/*.test.ts"] })
    .map((path) => readFileSync(join(root, path), "utf8"))
    .filter((source) => source.includes('from "prom-client"'))
    .flatMap((source) => [...source.matchAll(/"(etcdlike_\w+)"/g)].map(([, name = ""]) => name));
  assert.ok(defined.length > 5);
  assert.deepEqual(
    defined.filter((name) => !text.includes(code(name))),
    [],
  );
});

test("a field of a shared type links to the type, whose fields are listed only there", () => {
  const text = reference.get("docs/reference/custom-resources.md")?.text ?? "";
  const [kinds = "", types = ""] = text.split("\n## Shared types\n");
  assert.match(kinds, /^\| `spec\.destination` \| \[Destination\]\(#destination\) \|/m);
  assert.match(types, /^\| `bucket` \| string \| \*required\* \|/m);
  assert.doesNotMatch(kinds, /^\| `[\w.]+\.bucket` /m);
  const unused = [...anchorsOf(types)].filter((anchor) => !text.includes(`](#${anchor})`));
  assert.deepEqual(unused, []);
});

test("a chart value is described by the comment above it, and by no other", () => {
  const yaml = `
# -- First
# line.
a: 1
group:
  # -- Inner.
  b: ""
  c: []
# -- Whole.
d:
  e: { f: 2 }
`;
  assert.deepEqual(
    chartValues(yaml).map((value) => [value.name, value.default, prose(value.description)]),
    [
      ["a", "1", "First line."],
      ["group.b", '""', "Inner."],
      ["group.c", "[]", ""],
      ["d", '{"e":{"f":2}}', "Whole."],
    ],
  );
});

test("descriptions are escaped for Markdown, except in code spans", () => {
  assert.equal(prose("* <id> _a._tcp a_b [x] `<*>`"), "\\* \\<id\\> \\_a.\\_tcp a_b \\[x\\] `<*>`");
  assert.equal(code("a`b"), "`` a`b ``");
  assert.equal(table(["h"], [["`a|b`"]]), "| h |\n|---|\n| `a\\|b` |");
});

test("the table of exit codes has one row for each command", () => {
  const names = [
    ...Object.keys(program.commands),
    ...Object.keys(plugin.commands).map((name) => `${plugin.name} ${name}`),
  ];
  assert.deepEqual(
    exitCodeRows()
      .map(({ command }) => command)
      .sort(),
    names.sort(),
  );
});

test("the exit code reference lists every exit code", () => {
  const page = pages.get("docs/reference/exit-codes.md") ?? "";
  const listed = [...page.matchAll(/^\| (\d+) \| ([A-Z_]+) \|/gm)].map(([, code, reason]) => [
    reason,
    Number(code),
  ]);
  assert.deepEqual(Object.fromEntries(listed), exitCodes);
});

test("a member exports every metric that the reference recommends watching", async () => {
  const metrics = createMetrics({ isExtensive: true, features: [] });
  metrics.attachPeers(nodeId(1n));
  const exposed = `${await metrics.scrape()}\n${readFileSync(join(root, "node", "observe", "status.ts"), "utf8")}`;
  const [watched = ""] = (pages.get("docs/reference/metrics.md") ?? "").split("## What differs");
  const named = [...watched.matchAll(/`((?:etcd|etcdlike|os|process)_\w+)`/g)].map(([, name = ""]) => name);
  assert.ok(named.length > 10);
  assert.deepEqual(
    named.filter((name) => !exposed.includes(name)),
    [],
  );
});
