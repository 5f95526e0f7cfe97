// Runs a member process on a damaged data directory. It shows the exit code, and covers the threads and the API.

import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { TestClient } from "../conformance/client.ts";
import type { InputMessage, Message } from "../conformance/messages.ts";
import { type Member, start } from "../tools/member.ts";
import type { Damage } from "./damages.ts";
import { rootPassword } from "./fixture.ts";
import { reads, writes } from "./requests.ts";
import { digestOf } from "./trial.ts";

export interface Run {
  /** A digest of each response, until the member exited. */
  readonly responses: readonly string[];
  /** Undefined if the member responded to all requests, and null if a signal ended it. */
  readonly exitCode: number | null | undefined;
  /** The end of the log of a member that has exited. */
  readonly log?: string;
}

const unavailable = 14;
const requests: readonly (readonly [string, InputMessage])[] = [
  ...reads,
  ["HashKV", {}],
  ...writes,
  ["Defragment", {}],
  ...reads.slice(-7),
];

/** `later` is a damage that happens after the member has started. */
export async function runMember(dataDir: string, later?: Damage): Promise<Run> {
  let member: Member;
  try {
    member = await start({ kind: "etcdlike", dataDir, flags: ["--unsafe-no-fsync"] });
  } catch (error) {
    const code = /"exit-code":(\d+)/.exec(String(error))?.[1];
    if (code === undefined) throw error;
    return { responses: [], exitCode: Number(code) };
  }
  const client = new TestClient(member.endpoint);
  const responses: string[] = [];
  try {
    const login = await client.call("Authenticate", { name: "root", password: rootPassword });
    const token = login.ok ? String(login.response["token"]) : "";
    if (later !== undefined) {
      const file = openSync(join(dataDir, later.path), "r+");
      writeSync(file, later.bytes, 0, later.bytes.length, later.offset);
      closeSync(file);
    }
    for (const [method, message] of requests) {
      const outcome = await client.call(method, message, { token });
      if (!outcome.ok && outcome.code === unavailable) {
        const exitCode = await Promise.race([
          member.exited,
          delay(30_000, "running" as const, { ref: false }),
        ]);
        if (exitCode !== "running")
          return { responses, exitCode, log: readFileSync(member.logFile, "utf8").slice(-600) };
      }
      const revision = outcome.ok && (outcome.response["header"] as Message | undefined)?.["revision"];
      responses.push(digestOf(outcome.ok ? { ...outcome.response, header: revision } : outcome));
    }
    return { responses, exitCode: undefined };
  } finally {
    client.close();
    await member.kill();
    await member.stop();
  }
}
