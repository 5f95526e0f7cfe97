// The member process to record: the real member, or a mutant that is injected through the hooks of `startMember`. The
// mutants that omit syncs are injected by without-syncs.ts.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { decide } from "../../node/config/command-line.ts";
import type { LogStore } from "../../node/core/replica/log-store.ts";
import type { Engine, EngineOperation } from "../../node/lib/backend.ts";
import { textOf } from "../../node/lib/bytes.ts";
import { memberPoolThreads, startThreadPool } from "../../node/lib/thread-pool.ts";
import { startMember } from "../../node/member/start-member.ts";
import { exitWith } from "../../node/observe/fatal-exit.ts";
import { prepareProcess } from "../../node/run-member.ts";

/** Acknowledges an append without waiting for the WAL sync. */
function ackingBeforeSync(log: LogStore): LogStore {
  return {
    append(append, done) {
      log.append(append, done === undefined ? undefined : () => {});
      if (done !== undefined) setImmediate(done);
    },
    saveSnapshot: (snapshot, releaseIndex, done) => log.saveSnapshot(snapshot, releaseIndex, done),
    installSnapshot: (snapshot, hardState, done) => log.installSnapshot(snapshot, hardState, done),
    close: (done) => log.close(done),
  };
}

const positionKeys: readonly string[] = ["consistent_index", "term", "confState"];

/** Stores the applied index in a separate transaction, before the effects of those entries. */
function storingIndexFirst(engine: Engine): Engine {
  return {
    get: (bucket, key) => engine.get(bucket, key),
    cursor: (bucket, range) => engine.cursor(bucket, range),
    size: () => engine.size(),
    sparseBytes: () => engine.sparseBytes(),
    pageOf: (bucket, key) => engine.pageOf(bucket, key),
    pageBytes: engine.pageBytes,
    install: (generation) => engine.install(generation),
    defragment: (done) => engine.defragment(done),
    close: (done) => engine.close(done),
    flush(operations, done) {
      const position: EngineOperation[] = [];
      const effects: EngineOperation[] = [];
      for (const operation of operations) {
        const isPosition = operation.bucket === "meta" && positionKeys.includes(textOf(operation.key));
        (isPosition ? position : effects).push(operation);
      }
      engine.flush(position, () => engine.flush(effects, done));
    },
  };
}

const mutant = process.env["POWER_MUTANT"];
const input = { argv: process.argv.slice(2), environment: process.env };
const decision = decide({ ...input, readFile: (path) => readFileSync(path) });
const pool = startThreadPool(memberPoolThreads);
assert.ok(decision.kind === "run" && pool.ok);
const { config } = decision;
const { log, fatalExit } = prepareProcess({ ...input, ...decision, pool });
const end = (error: unknown): never => exitWith(error, fatalExit);
const member = await startMember({
  config,
  log,
  onFatal: end,
  onUnexpected: end,
  ...(mutant === "answer-before-sync" ? { wrapLog: ackingBeforeSync } : {}),
  ...(mutant === "index-in-own-transaction" ? { wrapEngine: storingIndexFirst } : {}),
});
process.on("SIGTERM", () => {
  member.stop().then(() => process.exit(0), end);
});
