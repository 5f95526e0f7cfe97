// Detects settings that are parsed but never used. node/config/every-flag.test.ts proves that every flag reaches the
// configuration; here a member runs with a proxy that records which fields of the configuration are read.

import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { decide } from "../config/command-line.ts";
import { gateEntries } from "../config/feature-gates.ts";
import type { MemberConfig } from "../config/member-config.ts";
import { silentLogger } from "../lib/log.ts";
import { scratchDir } from "../lib/testing/scratch.ts";
import { startMember } from "./start-member.ts";

const root = join(import.meta.dirname, "..");

/** The source of the given directories under node/, recursively, without tests and settings types. */
function sourcesIn(dirs: string): string {
  return globSync(`${dirs}/**/*.ts`, { cwd: root })
    .filter((file) => !/\.test\.ts$|\/settings\.ts$|\/testing\//.test(file))
    .map((file) => readFileSync(join(root, file), "utf8"))
    .join("\n");
}

/** Returns a proxy that adds each property that is read to `read`. Copying the whole object does not count. */
function trackReads<T extends object>(object: T, read: Set<string>, path = ""): T {
  let copied: string | symbol | undefined;
  return new Proxy(object, {
    getOwnPropertyDescriptor(target, name) {
      copied = name;
      return Reflect.getOwnPropertyDescriptor(target, name);
    },
    get(target, name) {
      const value: unknown = Reflect.get(target, name);
      if (copied !== name) read.add(`${path}${String(name)}`);
      copied = undefined;
      const isSection = typeof value === "object" && value !== null && !Array.isArray(value);
      return isSection ? trackReads(value, read, `${path}${String(name)}.`) : value;
    },
  });
}

function configOf(dataDir: string): MemberConfig {
  const url = "http://127.0.0.1:0";
  const flags = {
    "data-dir": dataDir,
    "listen-client-urls": url,
    "advertise-client-urls": url,
    "listen-peer-urls": url,
    "initial-advertise-peer-urls": "http://127.0.0.1:1",
    "initial-cluster": "default=http://127.0.0.1:1",
  };
  const argv = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const decision = decide({ argv, environment: {}, readFile: () => assert.fail("there is no file") });
  assert.ok(decision.kind === "run", JSON.stringify(decision));
  return decision.config;
}

test("every configuration field is read during a member's first start or its restart", async (t) => {
  const dir = scratchDir(t);
  const config = configOf(`${dir}/data`);
  const read = new Set<string>();
  for (let starts = 0; starts < 2; starts++) {
    const member = await startMember({
      config: trackReads(config, read),
      log: silentLogger,
      onFatal: (error) => assert.fail(error),
      onUnexpected: (error) => assert.fail(String(error)),
    });
    await member.stop();
  }
  // These fields are read by run-member.ts instead of the member.
  for (const [, name = ""] of readFileSync(`${root}/run-member.ts`, "utf8").matchAll(/\bconfig\.(\w+)/g))
    read.add(name);
  assert.deepEqual(
    Object.keys(config).filter((name) => !read.has(name)),
    [],
  );
});

test("every implemented feature gate is used in the member's source", () => {
  // Some gates are read only on rare paths, so the test searches the source.
  const text = sourcesIn("member");
  const gates = gateEntries.filter(
    ([name, { support }]) => support === "implemented" && !name.startsWith("All"),
  );
  assert.ok(gates.length > 0);
  assert.deepEqual(
    gates.filter(([name]) => !text.includes(`featureGates.${name}`)),
    [],
  );
});

test("the TLS code reads every field of the TLS configuration", () => {
  const text = sourcesIn("{network/tls,member}");
  // Matches a property access or a destructuring: `settings.crlFile`, `{ crlFile, ...rest }`.
  const isRead = (name: string): boolean => new RegExp(`\\.${name}\\b|[{,] ${name}[, ]`).test(text);
  assert.deepEqual(
    Object.keys(configOf("unused").peerTls).filter((name) => !isRead(name)),
    [],
  );
  assert.ok(!isRead("nothing"));
});
