// Serves routes over gRPC and JSON on a port, for tests that ask the same in both ways.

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

/** Resolves with the first piece of the answer or the text of the error; empty when a stream ends without either. */
export type Ask = (request: object, token: string | undefined) => Promise<string>;

export interface ServedRoutes {
  /** Returns the ways to call a method by their paths: that of gRPC, and each one of the gateway. */
  waysTo(method: Method): ReadonlyMap<string, Ask>;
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
    waysTo(method) {
      const encoded = (request: object) =>
        method.request.encode(method.request.create(request as never) as never);
      const ways = new Map<string, Ask>();
      ways.set(method.path, (request, token) =>
        post({ ":path": method.path, "content-type": "application/grpc", token }, framed(encoded(request))),
      );
      for (const [path, served] of methodByGatewayPath) {
        if (served !== method) continue;
        ways.set(path, (request, authorization) => {
          const json = new JsonText(jsonMessageOf(method.requestType), onePiece(encoded(request)));
          return post({ ":path": path, authorization }, json.next() as Uint8Array);
        });
      }
      return ways;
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
