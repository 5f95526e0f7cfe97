// An HTTP or SOCKS5 proxy that records the requested destinations, and always connects to one port of 127.0.0.1.
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream";
import { createServer as createTlsServer } from "node:tls";
import type { KeyPair } from "../../../node/common/pki/port.ts";

export interface RecordingProxy {
  readonly port: number;
  /** The destination of each connection, as [USER:PASSWORD@]HOST:PORT. */
  readonly requests: string[];
  close(): void;
}

export async function startProxy(target: number, serving?: KeyPair): Promise<RecordingProxy> {
  const requests: string[] = [];
  const serve = (client: Socket) => {
    client.on("error", () => client.destroy());
    handshake(client).then(
      ({ request, response }) => {
        requests.push(request);
        client.write(response);
        pipeline(client, connect(target, "127.0.0.1"), client, () => client.destroy());
      },
      () => client.destroy(),
    );
  };
  const server = serving
    ? createTlsServer({ cert: serving.certPem, key: serving.keyPem }, serve)
    : createServer(serve);
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { port: (server.address() as AddressInfo).port, requests, close: () => server.close() };
}

/** A client sends each message of a handshake in one piece, and then waits for the response. */
async function handshake(client: Socket): Promise<{ request: string; response: Buffer | string }> {
  const next = async (response?: Buffer) => {
    if (response !== undefined) client.write(response);
    return (await once(client, "data"))[0] as Buffer;
  };
  const greeting = await next();
  if (greeting[0] !== 5) {
    const login = /^proxy-authorization: Basic (\S+)/im.exec(String(greeting))?.[1];
    const request = `${login === undefined ? "" : `${atob(login)}@`}${String(greeting).split(" ")[1]}`;
    return { request, response: "HTTP/1.1 200 OK\r\n\r\n" };
  }
  const login = greeting.subarray(2).includes(2) ? await next(Buffer.of(5, 2)) : undefined;
  const end = 2 + (login?.[1] ?? 0);
  const user = login === undefined ? "" : `${login.subarray(2, end)}:${login.subarray(end + 1)}@`;
  const message = await next(Buffer.of(login === undefined ? 5 : 1, 0));
  const host = message[3] === 3 ? message.subarray(5, -2) : message.subarray(4, -2).join(".");
  return {
    request: `${user}${host}:${message.readUInt16BE(message.length - 2)}`,
    response: Buffer.of(5, 0, 0, 1, 0, 0, 0, 0, 0, 0),
  };
}
