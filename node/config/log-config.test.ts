import assert from "node:assert/strict";
import { test } from "node:test";
import { buildLogConfig, type LogRotation } from "./log-config.ts";

function rotationOf(json?: string): LogRotation | undefined {
  const settings = new Map<string, unknown>([
    ["enable-log-rotation", true],
    ["log-outputs", ["/var/log/etcd.log"]],
  ]);
  if (json !== undefined) settings.set("log-rotation-config-json", json);
  return buildLogConfig(settings).rotation;
}

test("log rotation defaults to 100 MiB files and keeps all of them", () => {
  const defaults = {
    fileBytesMax: 100 * 1024 * 1024,
    keepDays: 0,
    keepFiles: 0,
    usesLocalTime: false,
    compresses: false,
  };
  assert.deepEqual(rotationOf(), defaults);
  assert.deepEqual(rotationOf("{}"), defaults);
  assert.deepEqual(
    rotationOf('{"MaxSize": 1, "maxage": 7, "maxbackups": 3, "localtime": true, "compress": true}'),
    {
      fileBytesMax: 1024 * 1024,
      keepDays: 7,
      keepFiles: 3,
      usesLocalTime: true,
      compresses: true,
    },
  );
});

test("rejects invalid log rotation settings and names the value", () => {
  const cases: readonly [string, RegExp][] = [
    ["", /^improperly formatted log rotation config: /],
    ["{", /^improperly formatted log rotation config: /],
    ["[1]", /^invalid log rotation config: \[1\] is not a JSON object$/],
    ['{"maxsize": "big"}', /^invalid log rotation config: maxsize is "big"/],
    ['{"maxage": -1}', /maxage is -1/],
    ['{"compress": 1}', /compress is 1/],
  ];
  for (const [json, message] of cases) assert.throws(() => rotationOf(json), { message });
});

test("the log level is case-insensitive, as in etcd", () => {
  const levelOf = (level: string) => buildLogConfig(new Map([["log-level", level]])).level;
  assert.deepEqual(["INFO", "Warn", "debug"].map(levelOf), ["info", "warn", "debug"]);
  assert.throws(() => levelOf("LOUD"), { message: "unknown log level: LOUD" });
});
