// Every implemented flag changes the configuration, as a flag, a variable or a file key.
// node/member/every-setting.long.test.ts checks that a running member reads the whole configuration.

import assert from "node:assert/strict";
import { test } from "node:test";
import { decide } from "./command-line.ts";
import { sectionKeyPaths } from "./file-keys.ts";
import type { FlagSpec } from "./flag-spec.ts";
import { environmentName, flagTable } from "./flags.ts";

type Given = Readonly<Record<string, string>>;

/** The other discovery flags take effect only together with these two. */
const service = { "discovery-token": "t", "discovery-endpoints": "a:1" };

/** Non-default values for flags that need a specific value, with the other flags that they require. */
const samples: Readonly<Record<string, string | readonly [value: string, others: Given]>> = {
  "election-timeout": "2000",
  "initial-cluster": "default=http://localhost:2380,b=http://b:2380",
  "initial-cluster-state": "existing",
  "auto-compaction-mode": ["revision", { "auto-compaction-retention": "1000" }],
  "auto-compaction-retention": "2",
  "compatible-version": "3.7",
  "watch-progress-notify-interval": "5m",
  "feature-gates": "LeaseCheckpoint=true",
  "cert-file": ["other.crt", { "key-file": "a.key" }],
  "key-file": ["other.key", { "cert-file": "a.crt" }],
  "peer-cert-file": ["other.crt", { "peer-key-file": "a.key" }],
  "peer-key-file": ["other.key", { "peer-cert-file": "a.crt" }],
  "peer-client-cert-file": ["other.crt", { "peer-client-key-file": "a.key" }],
  "peer-client-key-file": ["other.key", { "peer-client-cert-file": "a.crt" }],
  "secondary-peer-cert-file": ["other.crt", { "secondary-peer-key-file": "a.key" }],
  "secondary-peer-key-file": ["other.key", { "secondary-peer-cert-file": "a.crt" }],
  "tls-min-version": "TLS1.3",
  "tls-max-version": "TLS1.3",
  "discovery-srv-name": ["blue", { "discovery-srv": "example.test" }],
  "discovery-cert": ["other.crt", { ...service, "discovery-key": "a.key" }],
  "discovery-key": ["other.key", { ...service, "discovery-cert": "a.crt" }],
  "discovery-password": ["secret", { ...service, "discovery-user": "root" }],
  "v2-deprecation": "write-only-skip-check",
  "log-level": "debug",
  "enable-log-rotation": ["true", { "log-outputs": "a.log" }],
  "log-rotation-config-json": [
    '{"maxsize": 1, "compress": true}',
    { "enable-log-rotation": "true", "log-outputs": "a.log" },
  ],
  "log-format": "console",
  "log-outputs": "stdout",
  metrics: "extensive",
};

/** These flags have no configuration field: --logger has one valid value, and --config-file only selects the source. */
const withoutField = ["logger", "config-file"];

function sampleOf({ name, kind, default: fallback }: FlagSpec): readonly [string, Given] {
  const sample = samples[name];
  if (sample !== undefined) return typeof sample === "string" ? [sample, {}] : sample;
  let others: Given = {};
  if (name.startsWith("discovery-") && name !== "discovery-srv") others = service;
  if (name.startsWith("distributed-tracing-")) others = { "enable-distributed-tracing": "true" };
  if (/^audit-log-(?!output)/.test(name)) others = { "audit-log-output": "stdout" };
  switch (kind) {
    case "boolean":
      return [fallback === "true" ? "false" : "true", others];
    case "uint":
    case "uint32":
    case "int":
      return ["77", others];
    case "duration":
      return ["7s", others];
    case "urls":
      return ["http://127.0.0.1:7777", {}];
    default:
      return ["sample", others];
  }
}

function configOf(given: Given, way: "flags" | "variables" | "file"): string {
  const entries = Object.entries(given);
  const decision = decide({
    argv:
      way === "flags"
        ? entries.map(([name, value]) => `--${name}=${value}`)
        : way === "file"
          ? ["--config-file=f"]
          : [],
    environment:
      way === "variables"
        ? Object.fromEntries(entries.map(([name, value]) => [environmentName(name), value]))
        : {},
    readFile: () => Buffer.from(fileOf(given)),
  });
  assert.ok(decision.kind === "run", `${JSON.stringify(given)}: ${JSON.stringify(decision)}`);
  return JSON.stringify(decision.config);
}

/** Builds a configuration file as JSON, which is also valid YAML. */
function fileOf(given: Given): string {
  const file: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(given)) {
    const [section = "", key] = (sectionKeyPaths.get(name) ?? name).split(".");
    file[section] = key === undefined ? value : { ...(file[section] as object), [key]: value };
  }
  return JSON.stringify(file);
}

const implemented = [...flagTable.values()].filter(
  ({ name, support, aliasOf }) =>
    support === "implemented" && aliasOf === undefined && !withoutField.includes(name),
);

test("every implemented flag changes the configuration, as a flag, an environment variable and a file key", () => {
  assert.ok(implemented.length > 70);
  for (const spec of implemented) {
    const [value, others] = sampleOf(spec);
    const given = { ...others, [spec.name]: value };
    // --listen-client-urls requires --advertise-client-urls.
    if (spec.name === "listen-client-urls") Object.assign(given, { "advertise-client-urls": "http://a:1" });
    const changed = configOf(given, "flags");
    const { [spec.name]: _, ...without } = given;
    const before = { ...without, ...(spec.name in pairs ? { [spec.name]: pairs[spec.name] as string } : {}) };
    assert.notEqual(changed, configOf(before, "flags"), spec.name);
    assert.equal(configOf(given, "variables"), changed, environmentName(spec.name));
    assert.equal(configOf(given, "file"), changed, `${spec.name} in the file`);
  }
});

/** Baseline values for flags that must be set in pairs. */
const pairs: Given = {
  ...service,
  "discovery-cert": "a.crt",
  "discovery-key": "a.key",
  ...Object.fromEntries(
    ["", "peer-", "peer-client-", "secondary-peer-"].flatMap((side) => [
      [`${side}cert-file`, "a.crt"],
      [`${side}key-file`, "a.key"],
    ]),
  ),
};

test("a deprecated alias has the same effect as the current flag", () => {
  const aliases = [...flagTable.values()].filter(
    ({ support, aliasOf }) => support === "implemented" && aliasOf !== undefined,
  );
  assert.ok(aliases.length > 5);
  for (const spec of aliases) {
    const current = spec.aliasOf as string;
    const [value, others] = sampleOf({ ...spec, name: current });
    for (const way of ["flags", "variables", "file"] as const) {
      assert.equal(
        configOf({ ...others, [spec.name]: value }, way),
        configOf({ ...others, [current]: value }, way),
        spec.name,
      );
    }
  }
});
