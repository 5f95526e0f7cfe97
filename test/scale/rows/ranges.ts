// Many concurrent, distinct ranges of 10 MB. Each must return completely, and their total memory must be bounded.
import { connect } from "node:http2";
import { encode } from "../../conformance/messages.ts";
import { fill, keyOf } from "../bulk.ts";
import { expect, type Row } from "../row-run.ts";

const valueBytes = 10_000;
const keysPerRange = 1_000;
const rangesPerConnection = 50;
const windowBytes = 1024 * 1024;

export const ranges: Row = {
  name: "ranges",
  unit: "ranges of 10 MB at a time",
  size: 1_000,
  async run(rowRun) {
    const subject = await rowRun.start();
    const { member } = subject;
    // Each range starts one key after the previous range.
    await fill(member, { prefix: "r", count: keysPerRange + rowRun.size, valueBytes });
    const responses = await rowRun.measure("read", subject, async () => {
      const pending: Promise<RangeResult[]>[] = [];
      for (let first = 0; first < rowRun.size; first += rangesPerConnection)
        pending.push(readRanges(member.clientUrl, first, Math.min(first + rangesPerConnection, rowRun.size)));
      return (await Promise.all(pending)).flat();
    });
    const whole = responses.filter(
      ({ bytes, status }) => status === "0" && bytes > keysPerRange * valueBytes,
    );
    expect(whole.length === rowRun.size, `${whole.length} of ${rowRun.size} responses are complete`);
  },
};

interface RangeResult {
  readonly bytes: number;
  readonly status: string;
}

/** Requests ranges `first` to `end` on one connection, and counts the response bytes without keeping them. */
async function readRanges(url: string, first: number, end: number): Promise<RangeResult[]> {
  const session = connect(url, { settings: { initialWindowSize: windowBytes } });
  const one = (i: number) =>
    new Promise<RangeResult>((resolve, reject) => {
      const request = { key: keyOf("r", i), range_end: keyOf("r", i + keysPerRange), serializable: true };
      const message = encode("RangeRequest", request);
      const head = Buffer.alloc(5);
      head.writeUInt32BE(message.length, 1);
      const stream = session.request({
        ":method": "POST",
        ":path": "/etcdserverpb.KV/Range",
        "content-type": "application/grpc",
        te: "trailers",
      });
      let [bytes, status] = [0, ""];
      const read = (headers: Readonly<Record<string, unknown>>) => {
        status = String(headers["grpc-status"] ?? status);
      };
      stream.on("response", read).on("trailers", read).on("error", reject);
      stream.on("data", (chunk: Buffer) => {
        bytes += chunk.length;
      });
      stream.on("end", () => resolve({ bytes, status }));
      stream.end(Buffer.concat([head, message]));
    });
  try {
    return await Promise.all(Array.from({ length: end - first }, (_, i) => one(first + i)));
  } finally {
    session.close();
  }
}
