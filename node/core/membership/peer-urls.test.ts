import assert from "node:assert/strict";
import { test } from "node:test";
import { parsePeerUrls } from "./peer-urls.ts";

test("peer URLs are trimmed and sorted, and their schemes are in lower case", () => {
  const given = ["unix://", " HTTP://b:1", "http://:2", "https://[fe80::1%25eth0]:3", "unix:///run/a b"];
  const stored = ["http://:2", "http://b:1", "https://[fe80::1%25eth0]:3", "unix:", "unix:///run/a b"];
  assert.deepEqual(parsePeerUrls(given), stored);
});

test("rejects an empty list of peer URLs, and a list with an invalid URL", () => {
  assert.equal(parsePeerUrls([]), undefined);
  for (const url of [
    "",
    "a:1",
    "ftp://a:1",
    "http://a",
    "http://a:1/",
    "http://a b:1",
    "http://[:1",
    "unix://a:b",
  ]) {
    assert.equal(parsePeerUrls(["http://good:1", url]), undefined, url);
  }
});
