import assert from "node:assert/strict";
import { test } from "node:test";
import { Arguments } from "./flags.ts";

const nowMs = Date.parse("2026-03-10T02:10:00Z");
const read = (text: string) => new Arguments([`--flag=${text}`], { flag: { value: "X", help: "" } });
const time = (text: string) => read(text).timeMs("flag", nowMs);

test("parses RFC 3339, Go-formatted and relative times", () => {
  for (const text of [
    ...["2026-03-10T02:00:00Z", "2026-03-10t02:00z", "2026-03-10 02:00:00 UTC", "2026-03-10 03:00:00+01:00"],
    ...["2026-03-10 03:00:00 +0100", "2026-03-09 21:00:00-05", "2026-03-10T07:30:00,000000000+05:30"],
    ...["2026-03-10 03:00:00.0004 +0100 CET", "10m ago", "10 minutes ago", "9m60s ago", " 600s  ago "],
  ]) {
    assert.equal(time(text), nowMs - 600_000, text);
  }
  assert.equal(time("2026-03-10T02:10:00.25Z"), nowMs + 250);
});

test("rejects a time without a zone as ambiguous, and rejects impossible times", () => {
  for (const text of ["2026-03-10T02:00:00", "2026-03-10 02:00", "2026-03-10", "14:30"]) {
    assert.throws(() => time(text), /must be a time with a zone.*ambiguous/, text);
  }
  for (const text of [
    "2026-02-30T02:00:00Z",
    "2026-03-10T25:00:00Z",
    "2026-03-10 02:00 CST",
    "10m",
    "10 ago",
    "ago",
    "1M ago",
    "99999999999d ago",
  ]) {
    assert.throws(() => time(text), /must be a time with a zone/, text);
  }
});

test("a duration flag must have a unit and must not be below the flag's minimum", () => {
  const duration = (text: string) => read(text).durationMs("flag", "1s");
  for (const text of ["7d", "7 days", "168h", "1w", "6d 24h"])
    assert.equal(duration(text), 604_800_000, text);
  for (const text of ["7", "-1h", "0s", "1 month", "5ms"])
    assert.throws(() => duration(text), /at least 1s/, text);
  assert.throws(() => duration(""), /--flag is empty/);
  for (const text of ["1500000us", "1500000000ns", "1.5s", "1s.5s"])
    assert.equal(duration(text), 1_500, text);
});
