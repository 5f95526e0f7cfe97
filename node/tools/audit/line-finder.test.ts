import assert from "node:assert/strict";
import { test } from "node:test";
import { valueLengthMax } from "./json-extent.ts";
import { LineFinder } from "./line-finder.ts";

const json = JSON.stringify;

function fieldsOf(revision: number, key = '/a"}]\\\\') {
  const request = { audit: "write", method: "KV.Put", member: "m1", user: "", keys: [{ op: "put", key }] };
  return { ts: "2027-01-05T09:00:00.000Z", ...request, outcome: "ok", revision };
}

/** Returns the revision of each line that is found, and the kind and line number of every other finding. */
function find(text: string): readonly (number | string)[] {
  const found = new Set<number | string>();
  const finder = new LineFinder((finding, lineNumber) =>
    found.add(finding.kind === "request" ? finding.line.revision : `${finding.kind} ${lineNumber}`),
  );
  for (let at = 0; at < text.length; at += 65_521) finder.write(text.slice(at, at + 65_521));
  finder.end();
  return [...found];
}

type Wrap = (line: ReturnType<typeof fieldsOf>) => unknown;

const records: Readonly<Record<string, Wrap>> = {
  "the line itself": (line) => line,
  "the line as a string": (line) => json(line),
  "Cloud Logging": (line) => ({ jsonPayload: Object.fromEntries(Object.entries(line).reverse()) }),
  CloudWatch: (line) => ({ timestamp: 1, message: json({ log: `2027-01-05 stdout F ${json(line)}` }) }),
  "CloudWatch Logs Insights": (line) => [{ field: "@message", value: json(line) }],
  Loki: (line) => ({ stream: { audit: "write", revision: `${line.revision}` }, values: [["1", json(line)]] }),
  Elasticsearch: (line) => ({ _source: { event: { original: json(line) }, ...line } }),
  "a rewritten line with its original": (line) => ({ _source: { ...line, ts: 1, raw: json(line) } }),
  "the journal's bytes": (line) => ({ MESSAGE: [...Buffer.from(`${json(line)}\r`)] }),
  Docker: (line) => ({ log: `${json(line)}\n`, attrs: { audit: "true" }, note: '{"cut' }),
  "a forwarder's own log": (line) => ({ level: "info", caller: "a.go:1", msg: json(line) }),
};

const layouts: Readonly<Record<string, (values: readonly unknown[]) => string>> = {
  lines: (values) => values.map((value) => `${json(value)}\r\n`).join(""),
  "lines among plain text": (values) =>
    values.map((value) => `[p/1] {a="b"} 5" ${json(value)} [x\n`).join(""),
  "indented values": (values) => values.map((value) => json(value, undefined, 2)).join("\n"),
  "one array": (values) => json(values),
  "an indented document": (values) => json({ hits: { hits: values } }, undefined, "\t"),
  "quotes as Unicode escapes": (values) =>
    json(values).replace(/\\./g, (pair) => (pair === '\\"' ? "\\u0022" : pair)),
};

for (const [name, wrap] of Object.entries(records)) {
  test(`finds ${name} in every layout`, () => {
    for (const [layoutName, layout] of Object.entries(layouts))
      assert.deepEqual(find(layout([wrap(fieldsOf(1)), wrap(fieldsOf(2))])), [1, 2], layoutName);
  });
}

test("finds every line of a document that is too large to parse at once, and notices if it is cut", () => {
  const revisions = Array.from({ length: 300 }, (_, i) => i);
  const filler = `]}"${"x".repeat(valueLengthMax / 100)}\\`;
  const values = revisions.flatMap((i) => [i % 2 === 0 ? json(fieldsOf(i)) : { line: fieldsOf(i) }, filler]);
  const text = json({ data: { values } }, undefined, 1);
  assert.deepEqual(find(text), revisions);
  const cut = text.slice(0, text.lastIndexOf("]"));
  assert.deepEqual(find(cut), [...revisions, `unreadable ${cut.split("\n").length}`]);
});

test("reports a string that is too long to parse, and goes on after it", () => {
  const text = json([fieldsOf(1), "x".repeat(3 * valueLengthMax), json(fieldsOf(2))]);
  assert.deepEqual(find(text), [1, "unreadable 1", 2]);
});

test("reports an export that is cut anywhere, and finds the lines before and after the cut", () => {
  const first = json({ message: json(fieldsOf(1)) });
  const text = `{"events":[${first},${json({ jsonPayload: fieldsOf(2) })}]}`;
  for (let length = 2; length < text.length; length++) {
    const found = find(`${text.slice(0, length)}\n${json(fieldsOf(3))}\n${json(fieldsOf(4))}`);
    const expected = [...(length >= text.indexOf(first) + first.length ? [1] : []), 3, 4, "unreadable 1"];
    assert.ok(
      expected.every((one) => found.includes(one)),
      `${text.slice(0, length)}: ${found}`,
    );
  }
});

const line = json(fieldsOf(1));
const unreadables: Readonly<Record<string, string>> = {
  "the end of a line": line.slice(line.indexOf('"keys"')),
  "the start of a line in a string": json({ log: line.slice(0, 20) }),
  "a line with flattened keys": json({ _source: { ...fieldsOf(1), keys: undefined, "keys.key": ["/a"] } }),
  "a line whose numbers have become strings": json({ ...fieldsOf(1), revision: "1" }),
  "a line whose fields have become lists": json({ fields: { audit: ["write"], revision: [1] } }),
  "a line in YAML": "  audit: write",
  "a message that the journal has left out": json({ MESSAGE: null }),
  "a line that is quoted too often": Array.from({ length: 7 }).reduce<string>((text) => json(text), line),
};

for (const [name, text] of Object.entries(unreadables))
  test(`reports ${name}`, () => assert.deepEqual(find(`\n${text}\n`), ["unreadable 2"]));

test("does not take a client's key or name for a line", () => {
  const own = json({ level: "warn", caller: "a.ts:1", msg: "denied", "role-name": line, more: 1 });
  const carrier = json(fieldsOf(2, line));
  assert.deepEqual(find(`${own}\n${json({ log: own })}\n${carrier}`), [2]);
  assert.deepEqual(find(`2027\twarn\ta.ts:1\tdenied\t${json({ "role-name": line })}`), []);
  for (const whole of [own, carrier]) assert.deepEqual(find(whole.slice(0, -3)), ["unreadable 1"]);
});

test("finds a line inside brackets of any depth", () => {
  assert.ok(find(`${"[".repeat(5000)}${line}${"]".repeat(5000)}`).includes(1));
});
