// Fills the disk with writes while the store flushes. The member may exit. With more free space it must restart and
// have every acknowledged write.
import { execFileSync } from "node:child_process";
import { exitCodes } from "../../../node/lib/fatal.ts";
import type { TestClient } from "../../conformance/client.ts";
import { succeed } from "../../e2e/support/kv.ts";
import { keyOf } from "../bulk.ts";
import { expect, type Row } from "../row-run.ts";

/** The disk space of an empty member: etcd preallocates two 64 MB WAL files. */
const emptyMib = 192;
const valueBytes = 10_000;
const keysPerTxn = 100;
const workers = 4;

export const disk: Row = {
  name: "disk",
  unit: "MB until the disk is full",
  size: 1_000,
  async run(rowRun) {
    const dataDir = await rowRun.dir();
    const mib = emptyMib + rowRun.size;
    execFileSync("mount", ["-t", "tmpfs", "-o", `size=${mib}m,mode=0700`, "tmpfs", dataDir]);
    rowRun.finally(() => execFileSync("umount", ["--lazy", dataDir]));
    const subject = await rowRun.start({ dataDir, mayExit: true });
    const acknowledged = await rowRun.measure("write until a write fails", subject, () =>
      writeUntilRejected(subject.client),
    );
    expect(acknowledged > 0, "some writes are accepted");
    await subject.stop();
    if (rowRun.kind === "etcdlike") {
      const code = await subject.member.exited;
      expect(
        code === 0 || code === exitCodes.DISK_FULL,
        `the member exits with DISK_FULL or 0, not with ${code}`,
      );
    }

    execFileSync("mount", ["-o", `remount,size=${2 * mib}m`, dataDir]);
    const again = await rowRun.measureProcess("restart with more free space", (onSpawned) =>
      rowRun.start({ dataDir, onSpawned }),
    );
    const { count } = await succeed(again.client, "Range", { key: "f", range_end: "g", count_only: true });
    expect(Number(count) >= acknowledged, `all ${acknowledged} keys are there, not ${count}`);
    await succeed(again.client, "Put", { key: "after", value: "x" });
  },
};

/** Returns the number of acknowledged keys. */
async function writeUntilRejected(client: TestClient): Promise<number> {
  const value = "x".repeat(valueBytes);
  let [next, acknowledged] = [0, 0];
  let isRejected = false;
  const worker = async () => {
    while (!isRejected) {
      const first = next;
      next += keysPerTxn;
      const success = Array.from({ length: keysPerTxn }, (_, i) => ({
        request_put: { key: keyOf("f", first + i), value },
      }));
      const outcome = await client.call("Txn", { success });
      if (outcome.ok) acknowledged += keysPerTxn;
      else isRejected = true;
    }
  };
  await Promise.all(Array.from({ length: workers }, worker));
  return acknowledged;
}
