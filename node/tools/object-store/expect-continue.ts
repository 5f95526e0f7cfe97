// Implements the client side of `Expect: 100-continue`, which the AWS SDK skips when it is given its own agents.
//
// A server that rejects a request closes the connection without reading a large body. If the body is already being
// sent, the client gets ECONNRESET or EPIPE and loses the response, which says why the request was rejected.

import type { Agent, ClientRequest } from "node:http";

/** How long to wait for a server that ignores the header. curl and Go wait as long. */
const continueTimeoutMs = 1_000;

/** Makes requests that have the header hold back the body given to `end` until the server asks for it. Returns `agent`. */
export function withExpectContinue<T extends Agent>(agent: T): T {
  const addRequest: (request: ClientRequest, ...rest: unknown[]) => void = Reflect.get(
    agent as Agent,
    "addRequest",
  );
  return Object.assign(agent, {
    addRequest(request: ClientRequest, ...rest: unknown[]) {
      if (request.getHeader("expect") === "100-continue") deferBody(request);
      addRequest.call(agent, request, ...rest);
    },
  });
}

function deferBody(request: ClientRequest): void {
  const end = request.end.bind(request);
  request.end = (body?: unknown) => {
    const cancel = () => {
      clearTimeout(timer);
      request.off("continue", send);
    };
    const send = () => {
      cancel();
      end(body);
    };
    const timer = setTimeout(send, continueTimeoutMs);
    request.once("continue", send).once("close", cancel);
    return request.once("response", (response) => {
      cancel();
      // The connection cannot be reused after a request whose body was announced and not sent.
      if (!request.writableEnded) response.once("end", () => request.destroy());
    });
  };
}
