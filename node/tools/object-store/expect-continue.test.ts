import assert from "node:assert/strict";
import { once } from "node:events";
import { Agent, createServer, type IncomingMessage, type RequestListener, request } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { withExpectContinue } from "./expect-continue.ts";

const body = "a".repeat(1 << 20);

/** Returns a function that uploads `body` through an agent with one socket, so that a leaked socket blocks the next upload. */
async function uploaderTo(t: TestContext, onExpect: RequestListener) {
  const server = createServer().on("checkContinue", onExpect).listen(0, "127.0.0.1");
  await once(server, "listening");
  const agent = withExpectContinue(new Agent({ keepAlive: true, maxSockets: 1 }));
  t.after(() => {
    agent.destroy();
    server.close().closeAllConnections();
  });
  const { port } = server.address() as AddressInfo;
  return async () => {
    const headers = { Expect: "100-continue", "Content-Length": body.length };
    const upload = request({ host: "127.0.0.1", port, method: "PUT", headers, agent }).end(body);
    const [response] = (await once(upload, "response")) as [IncomingMessage];
    return { answer: await text(response), isBodySent: upload.writableEnded };
  };
}

const answerWithLength: RequestListener = async (incoming, response) => {
  response.end(`${(await text(incoming)).length}`);
};

test("the body is sent when the server asks for it", async (t) => {
  const upload = await uploaderTo(t, (incoming, response) => {
    response.writeContinue();
    answerWithLength(incoming, response);
  });
  assert.deepEqual(await upload(), { answer: `${body.length}`, isBodySent: true });
});

test("the body is sent to a server that ignores the header", async (t) => {
  const upload = await uploaderTo(t, answerWithLength);
  assert.deepEqual(await upload(), { answer: `${body.length}`, isBodySent: true });
});

test("a rejected request sends no body and frees its socket, even if the server keeps the connection", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const upload = await uploaderTo(t, ({ socket }) => {
    socket.write("HTTP/1.1 403 Forbidden\r\nContent-Length: 6\r\n\r\ndenied");
  });
  for (let attempt = 0; attempt < 2; attempt++)
    assert.deepEqual(await upload(), { answer: "denied", isBodySent: false });
});
