// A setting that nobody reads is a promise that is not kept. node/config/every-flag.test.ts proves that every flag
// reaches the configuration; here a member runs on a configuration that notes what is read of it.

import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { decide } from "../config/command-line.ts";
import { gateEntries } from "../config/feature-gates.ts";
import type { MemberConfig } from "../config/member-config.ts";
import { silentLogger } from "../lib/log.ts";
import { scratchFolder } from "../lib/testing/scratch.ts";
import { startMember } from "./start-member.ts";

const root = join(import.meta.dirname, "..");

/** The source of the given folders below node/ and their subfolders, without tests and settings types. */
function sourcesIn(folders: string): string {
  return globSync(`${folders}/**/*.ts`, { cwd: root })
    .filter((file) => !/\.test\.ts$|settings\.ts$|\/testing\//.test(file))
    .map((file) => readFileSync(join(root, file), "utf8"))
    .join("\n");
}

/** The same object; `read` gets the names that are asked for one by one, and none for a copy of the whole. */
function noting<T extends object>(object: T, read: Set<string>, path = ""): T {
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
      return isSection ? noting(value, read, `${path}${String(name)}.`) : value;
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

test("a member that begins, and starts again, reads every setting", async (t) => {
  const folder = scratchFolder(t);
  const config = configOf(`${folder}/data`);
  const read = new Set<string>();
  for (let starts = 0; starts < 2; starts++) {
    const member = await startMember({
      config: noting(config, read),
      log: silentLogger,
      onFatal: (error) => assert.fail(error),
      onUnexpected: (error) => assert.fail(String(error)),
    });
    await member.stop();
  }
  // What the process around the member is for.
  for (const [, name = ""] of readFileSync(`${root}/main.ts`, "utf8").matchAll(/\bconfig\.(\w+)/g))
    read.add(name);
  assert.deepEqual(
    Object.keys(config).filter((name) => !read.has(name)),
    [],
  );
});

test("every gate that does something is asked for by its name", () => {
  // Some only when their time comes, so the source is looked at.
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

test("what opens TLS, or checks who connects, reads every setting of the two sides", () => {
  const text = sourcesIn("{network/tls,member}");
  // As a member of an object, or taken out of one: `settings.crlFile`, `{ crlFile, ...rest }`.
  const isRead = (name: string): boolean => new RegExp(`\\.${name}\\b|[{,] ${name}[, ]`).test(text);
  assert.deepEqual(
    Object.keys(configOf("unused").peerTls).filter((name) => !isRead(name)),
    [],
  );
  assert.ok(!isRead("nothing"));
});
