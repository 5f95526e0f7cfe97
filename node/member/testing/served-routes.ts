// Serves routes over gRPC and the JSON gateway on one port, for tests that send the same request through both.

import { once } from "node:events";
import { connect, type OutgoingHttpHeaders } from "node:http2";
import { ClientPort } from "../../network/grpc/client-port.ts";
import type { Route } from "../../network/grpc/routes.ts";
import { startGrpcServer } from "../../network/grpc/testing/server.ts";
import { Gateway } from "../../network/http/gateway/gateway.ts";
import { methodByGatewayPath } from "../../network/http/gateway/paths.ts";
import { startHttpServer } from "../../network/http/testing/server.ts";
import { onePiece } from "../../wire/codec.ts";
import { jsonMessageOf } from "../../wire/json-fields.ts";
import { JsonText } from "../../wire/json-response.ts";
import type { Method } from "../../wire/services.ts";

/** Resolves with the first chunk of the response or the error message; empty if a stream closes without either. */
export type Send = (request: object, token: string | undefined) => Promise<string>;

export interface ServedRoutes {
  /** Returns a sender for each path of a method: its gRPC path and every gateway path. */
  sendersFor(method: Method): ReadonlyMap<string, Send>;
  close(): Promise<void>;
}

export async function serveRoutes(routes: readonly Route[]): Promise<ServedRoutes> {
  const onUnexpected = (error: unknown): never => {
    throw error;
  };
  const grpc = startGrpcServer({ routes, onUnexpected, http: (request) => http.inject(request) });
  const http: ReturnType<typeof startHttpServer> = startHttpServer({
    gateway: new Gateway({ calls: grpc.local, maxRequestBytes: 1 << 20 }),
  });
  const listener = await ClientPort.open(
    { host: "127.0.0.1", port: 0 },
    {
      http2: (socket) => grpc.serve(socket),
      http1: undefined,
      isPortReused: false,
      onAcceptError: onUnexpected,
    },
  );
  const session = connect(`http://127.0.0.1:${listener.port}`);
  await once(session, "connect");
  const post = (fields: OutgoingHttpHeaders, body: Uint8Array): Promise<string> => {
    const stream = session.request({ ":method": "POST", ...fields });
    stream.end(body);
    return new Promise<string>((resolve, reject) => {
      const onFields = ({ "grpc-message": text }: OutgoingHttpHeaders) => text && resolve(String(text));
      stream.on("response", onFields).on("trailers", onFields).on("error", reject);
      stream.on("data", (chunk) => resolve(chunk.toString())).on("close", () => resolve(""));
    }).finally(() => stream.close());
  };
  return {
    sendersFor(method) {
      const encoded = (request: object) =>
        method.request.encode(method.request.create(request as never) as never);
      const senders = new Map<string, Send>();
      senders.set(method.path, (request, token) =>
        post({ ":path": method.path, "content-type": "application/grpc", token }, framed(encoded(request))),
      );
      for (const [path, served] of methodByGatewayPath) {
        if (served !== method) continue;
        senders.set(path, (request, authorization) => {
          const json = new JsonText(jsonMessageOf(method.requestType), onePiece(encoded(request)));
          return post({ ":path": path, authorization }, json.next() as Uint8Array);
        });
      }
      return senders;
    },
    async close() {
      session.destroy();
      listener.close();
      await Promise.all([grpc.stop(100), http.stop(100)]);
    },
  };
}

function framed(message: Uint8Array): Uint8Array {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}
