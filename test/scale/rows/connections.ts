// Many idle connections, followed by a burst of 50 % more.
import { connect, type Socket } from "node:net";
import { expect, type Row } from "../row-run.ts";

/** An HTTP/2 client preface with empty settings. The server responds with its own settings. */
const preface = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0", "latin1");
const batchSize = 100;

export const connections: Row = {
  name: "connections",
  unit: "idle connections",
  size: 10_000,
  async run(rowRun) {
    const subject = await rowRun.start();
    const { port } = new URL(subject.member.clientUrl);
    const sockets: Socket[] = [];
    rowRun.finally(() => {
      for (const socket of sockets) socket.destroy();
    });
    const open = async (count: number) => {
      const opened = Array.from({ length: count }, () => connect(Number(port), "127.0.0.1"));
      sockets.push(...opened);
      await Promise.all(opened.map(isServed));
    };
    await rowRun.measure("open, 100 at a time", subject, async () => {
      for (let left = rowRun.size; left > 0; left -= batchSize) await open(Math.min(left, batchSize));
    });
    await rowRun.measure("half as many more at once", subject, () => open(Math.ceil(rowRun.size / 2)));
    expect(
      sockets.every((socket) => !socket.destroyed),
      "all connections stay",
    );
    await rowRun.measure("all close", subject, async () => {
      await Promise.all(
        sockets.map((socket) => new Promise((resolve) => socket.on("close", resolve).destroy())),
      );
    });
  },
};

function isServed(socket: Socket): Promise<void> {
  return new Promise((resolve, reject) => {
    socket.on("error", reject);
    socket.on("close", () => reject(new Error("a connection was closed")));
    socket.once("data", () => resolve());
    socket.write(preface);
  });
}
