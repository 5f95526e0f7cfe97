// Ranges of 10 MB, all asked for at a time and no two alike: each is answered whole, and what they hold together is bounded.
import { connect } from "node:http2";
import { encode } from "../../conformance/messages.ts";
import { fill, keyOf } from "../bulk.ts";
import { hold, type Row } from "../scene.ts";

const valueBytes = 10_000;
const keysPerRange = 1_000;
const rangesPerConnection = 50;
const windowBytes = 1024 * 1024;

export const ranges: Row = {
  name: "ranges",
  unit: "ranges of 10 MB at a time",
  size: 1_000,
  async run(scene) {
    const subject = await scene.start();
    const { member } = subject;
    // Each begins a key later than the one before it.
    await fill(member, { prefix: "r", count: keysPerRange + scene.size, valueBytes });
    const answers = await scene.measure("answer", subject, async () => {
      const asking: Promise<Answer[]>[] = [];
      for (let first = 0; first < scene.size; first += rangesPerConnection)
        asking.push(ask(member.clientUrl, first, Math.min(first + rangesPerConnection, scene.size)));
      return (await Promise.all(asking)).flat();
    });
    const whole = answers.filter(({ bytes, status }) => status === "0" && bytes > keysPerRange * valueBytes);
    hold(whole.length === scene.size, `${whole.length} of ${scene.size} answers are whole`);
  },
};

interface Answer {
  readonly bytes: number;
  readonly status: string;
}

/** Asks for ranges `first` to `end` on one connection and counts the bytes of their answers without keeping them. */
async function ask(url: string, first: number, end: number): Promise<Answer[]> {
  const session = connect(url, { settings: { initialWindowSize: windowBytes } });
  const one = (i: number) =>
    new Promise<Answer>((resolve, reject) => {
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
