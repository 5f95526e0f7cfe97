import assert from "node:assert/strict";
import { test } from "node:test";
import { int64, parseGoDurationMs, parseInteger, parseUrls, uint32, uint64 } from "./values.ts";

test("parses durations in Go's syntax", () => {
  const cases: [string, number | undefined][] = [
    ["0", 0],
    ["5s", 5000],
    ["1h2m3.5s", 3_723_500],
    ["100ms", 100],
    ["1500us", 1.5],
    [".5s", 500],
    ["-1s", -1000],
    ["5", undefined],
    ["", undefined],
    ["5 s", undefined],
    ["s", undefined],
  ];
  for (const [text, expected] of cases) {
    const parsed = parseGoDurationMs(text);
    assert.equal(parsed.ok ? parsed.value : undefined, expected, text);
  }
});

test("integers accept Go's base prefixes and saturate beyond 2^53", () => {
  const value = (text: string, range = int64): unknown => {
    const parsed = parseInteger(text, range);
    return parsed.ok ? parsed.value : parsed.error;
  };
  assert.equal(value("0x10"), 16);
  assert.equal(value("010"), 8);
  assert.equal(value("1_000"), 1000);
  assert.equal(value("-5"), -5);
  assert.equal(value("-5", uint64), "parse error");
  assert.equal(value("4294967296", uint32), "value out of range");
  assert.equal(value("9223372036854775808"), "value out of range");
  assert.equal(value("18446744073709551615", uint64), Number.MAX_SAFE_INTEGER);
  for (const text of ["1e3", "0o", "0O_", "0x_", "0b_"]) assert.equal(value(text), "parse error");
});

test("parseUrls sorts URLs, removes duplicates, and keeps the original text of each URL", () => {
  const parsed = parseUrls("http://b:2, http://[::1]:1,http://b:2,unix://sock:1");
  assert.ok(parsed.ok);
  assert.deepEqual(parsed.value, [
    { text: "http://[::1]:1", scheme: "http", host: "::1", port: 1 },
    { text: "http://b:2", scheme: "http", host: "b", port: 2 },
    { text: "unix://sock:1", scheme: "unix", host: "sock:1", port: 0 },
  ]);
  assert.deepEqual(parseUrls("http://localhost"), {
    ok: false,
    error: 'URL address does not have the form "host:port": http://localhost',
  });
});
