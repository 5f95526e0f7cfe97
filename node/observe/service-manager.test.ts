import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { LogFields, Logger } from "../lib/log.ts";
import { silentLogger } from "../lib/log.ts";
import { notifySystemd } from "./service-manager.ts";
import { listenForDatagrams } from "./testing/datagram-listener.ts";

function recorder(): { readonly log: Logger; readonly warnings: LogFields[] } {
  const warnings: LogFields[] = [];
  return { warnings, log: { ...silentLogger, warn: (_message, fields = {}) => warnings.push(fields) } };
}

test("sends each systemd notification as one datagram, to a socket path or an abstract socket name", () => {
  const dir = mkdtempSync(join(tmpdir(), "etcdlike-notify-"));
  try {
    const path = join(dir, "notify");
    const abstract = `etcdlike-notify-${process.pid}`;
    for (const [address, name] of [
      [path, path],
      [`\0${abstract}`, `@${abstract}`],
    ] as const) {
      const manager = listenForDatagrams(address);
      const { log, warnings } = recorder();
      notifySystemd("READY=1", name, log);
      notifySystemd("STOPPING=1", name, log);
      assert.deepEqual([manager.received(), manager.received(), manager.received()].map(String), [
        "READY=1",
        "STOPPING=1",
        "",
      ]);
      assert.deepEqual(warnings, []);
      manager.close();
    }
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test("logs a warning for a missing socket or an invalid name, and does not throw", () => {
  for (const [name, reason] of [
    ["/nowhere/notify", /errno 2$/],
    [`/${"x".repeat(200)}`, /errno 22$/],
    ["vsock:2:1234", /begins with neither \/ nor @/],
  ] as const) {
    const { log, warnings } = recorder();
    notifySystemd("READY=1", name, log);
    assert.equal(warnings.length, 1, name);
    assert.match(String(warnings[0]?.["error"]), reason);
  }
});

test("does nothing if NOTIFY_SOCKET is unset or empty", () => {
  for (const name of [undefined, ""]) {
    const { log, warnings } = recorder();
    notifySystemd("READY=1", name, log);
    assert.deepEqual(warnings, []);
  }
});
