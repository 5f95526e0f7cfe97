// A process that opens crashed data directories one by one with the real member, and compares the served keys with the
// history. A damaged store may crash this process, which the parent reports as a failure.

import { readFileSync } from "node:fs";
import { decide } from "../../node/config/command-line.ts";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { silentLogger } from "../../node/lib/log.ts";
import { startMember } from "../../node/member/start-member.ts";
import { inspectDataDir } from "../../node/tools/datadir/inspect.ts";
import { TestClient } from "../conformance/client.ts";
import type { Message } from "../conformance/messages.ts";
import { freePorts } from "../tools/ports.ts";
import { type Operation, stateAt } from "./history.ts";
import { memberFlags } from "./record.ts";

export interface CheckRequest {
  readonly dataDir: string;
  readonly acknowledgedRevision: number;
}

export interface CheckResult {
  /** Undefined if the check passed. */
  readonly problem: string | undefined;
  readonly revision: number;
}

const history = JSON.parse(readFileSync(process.argv[2] ?? "", "utf8")) as readonly Operation[];
const ports = await freePorts();

process.on("message", (request: CheckRequest) => {
  check(request).then(
    (result) => process.send?.(result),
    (error: unknown) => fail(error),
  );
});
process.on("disconnect", () => exitProcess(0));

async function check({ dataDir, acknowledgedRevision }: CheckRequest): Promise<CheckResult> {
  const argv = memberFlags(dataDir, ports.client, ports.peer);
  const decision = decide({ argv, environment: {}, readFile: Buffer.from });
  if (decision.kind !== "run") throw new Error(`the flags are rejected: ${decision.kind}`);
  const { config } = decision;
  const member = await startMember({ config, log: silentLogger, onFatal: fail, onUnexpected: fail });
  const client = new TestClient(`127.0.0.1:${ports.client}`);
  const outcome = await client.call("Range", { key: "\0", range_end: "\0" });
  client.close();
  await member.stop();
  const [alarm] = inspectDataDir(dataDir).problems;
  if (alarm !== undefined) return { problem: `inspect reports: ${alarm.message}`, revision: 0 };
  if (!outcome.ok) return { problem: `the range failed: ${outcome.text}`, revision: 0 };
  const { response } = outcome;
  const revision = Number((response["header"] as Message)["revision"]);
  if (revision < acknowledgedRevision) {
    return { problem: `revision ${acknowledgedRevision} was acknowledged, ${revision} is there`, revision };
  }
  return { problem: difference((response["kvs"] ?? []) as readonly Message[], revision), revision };
}

function difference(kvs: readonly Message[], revision: number): string | undefined {
  const expected = stateAt(history, revision);
  if (kvs.length !== expected.size) return `${kvs.length} keys instead of ${expected.size} at ${revision}`;
  for (const kv of kvs) {
    const key = Buffer.from(kv["key"] as Uint8Array).toString();
    const found = {
      value: Buffer.from(kv["value"] as Uint8Array).toString(),
      createRevision: Number(kv["create_revision"]),
      modRevision: Number(kv["mod_revision"]),
      version: Number(kv["version"]),
    };
    const [want, got] = [JSON.stringify(expected.get(key)), JSON.stringify(found)];
    if (want !== got) return `${key} at ${revision}: expected ${want}, found ${got}`;
  }
  return undefined;
}

/** Exits, because the store may be open and unusable. The parent starts a new process. */
function fail(error: unknown): never {
  const reason = error instanceof Error && "reason" in error ? `${String(error.reason)}: ` : "";
  const text = error instanceof Error ? error.message : String(error);
  process.send?.({ problem: `${reason}${text}`, revision: 0 } satisfies CheckResult);
  process.disconnect?.();
  exitProcess(1);
}
