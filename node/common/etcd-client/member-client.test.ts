import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, createServer, type Server as NetServer } from "node:net";
import { type TestContext, test } from "node:test";
import { createServer as createTlsServer } from "node:tls";
import {
  type handleServerStreamingCall,
  type handleUnaryCall,
  type Metadata,
  Server,
  ServerCredentials,
  status,
} from "@grpc/grpc-js";
import { freePort, scratchDir } from "../../lib/testing/scratch.ts";
import { RegistryClient } from "../../network/discovery/registry-client.ts";
import { TestCa } from "../../network/tls/testing/test-ca.ts";
import { codecs } from "../../wire/codecs.ts";
import type { Headers } from "./channel.ts";
import { type Login, MemberClient, type MemberTls, RequestError } from "./member-client.ts";
import { Session } from "./session.ts";

const asBytes = (bytes: Uint8Array): Buffer => Buffer.from(bytes);
const method = { requestSerialize: asBytes, requestDeserialize: asBytes };
const response = { responseSerialize: asBytes, responseDeserialize: asBytes };
const unary = { ...method, ...response, requestStream: false, responseStream: false };

/** Starts a stub member with one user, or with authentication disabled. It records the tokens that it receives. */
async function startMember(t: TestContext, user: Login | undefined) {
  const tokens: string[] = [];
  let logins = 0;
  const isKnown = (metadata: Metadata): boolean => {
    const [token = ""] = metadata.get("token").map(String);
    tokens.push(token);
    return user === undefined || token === "a-token";
  };
  const rejection = { code: status.INVALID_ARGUMENT, details: "etcdserver: user name is empty" };
  const authenticate: handleUnaryCall<Buffer, Uint8Array> = ({ request }, done) => {
    logins++;
    const { name, password } = codecs.AuthenticateRequest.decode(request);
    const details =
      user === undefined
        ? "etcdserver: authentication is not enabled"
        : "etcdserver: authentication failed, invalid user ID or password";
    if (name !== user?.name || password !== user.password)
      done({ code: status.FAILED_PRECONDITION, details });
    else done(null, codecs.AuthenticateResponse.encode({ header: undefined, token: "a-token" }));
  };
  const handleStatus: handleUnaryCall<Buffer, Uint8Array> = ({ metadata }, done) => {
    if (isKnown(metadata)) done(null, codecs.StatusResponse.encode(codecs.StatusResponse.create()));
    else done(rejection);
  };
  const snapshot: handleServerStreamingCall<Buffer, Uint8Array> = (call) => {
    if (!isKnown(call.metadata)) {
      call.emit("error", rejection);
      return;
    }
    call.write(codecs.SnapshotResponse.encode(codecs.SnapshotResponse.create({ blob: Uint8Array.of(7) })));
    call.end();
  };
  const server = new Server();
  const path = "/etcdserverpb.";
  server.addService(
    {
      authenticate: { ...unary, path: `${path}Auth/Authenticate` },
      status: { ...unary, path: `${path}Maintenance/Status` },
      snapshot: { ...unary, path: `${path}Maintenance/Snapshot`, responseStream: true },
    },
    { authenticate, status: handleStatus, snapshot },
  );
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  t.after(() => server.forceShutdown());
  const clientOf = (login: Login | undefined): MemberClient => {
    const client = new MemberClient(`http://127.0.0.1:${port}`, { tls: undefined, login });
    t.after(() => client.close());
    return client;
  };
  return { clientOf, tokens, logins: () => logins };
}

const root = { name: "root", password: "secret" };

test("a client with credentials authenticates once and sends its token with every request", async (t) => {
  const member = await startMember(t, root);
  const client = member.clientOf(root);
  await client.status();
  for await (const blob of client.snapshot()) assert.deepEqual([...blob], [7]);
  assert.deepEqual(member.tokens, ["a-token", "a-token"]);
  assert.equal(member.logins(), 1);
  await assert.rejects(member.clientOf(undefined).status(), /the request to .* failed: .*user name is empty/);
  const wrong = { name: "root", password: "other" };
  await assert.rejects(member.clientOf(wrong).status(), /authentication at .* invalid user ID or password$/);
});

test("a client with credentials works when authentication is disabled", async (t) => {
  const member = await startMember(t, undefined);
  await member.clientOf(root).status();
  assert.deepEqual(member.tokens, [""]);
});

test("the error for an unusable TLS file names its flag", () => {
  const tls = { caFile: import.meta.filename, certFile: undefined, keyFile: undefined };
  assert.throws(
    () => new MemberClient("https://127.0.0.1:1", { tls, login: undefined }),
    /--cacert: \S+ holds no certificate in PEM/,
  );
});

async function listening(t: TestContext, server: NetServer): Promise<string> {
  server.on("connection", (socket) => t.after(() => socket.on("error", () => {}).destroy()));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function serverCertificate(t: TestContext) {
  const ca = await TestCa.create(scratchDir(t));
  const { certFile, keyFile } = await ca.issue({ name: "server", hosts: ["127.0.0.1"] });
  const options = { cert: readFileSync(certFile), key: readFileSync(keyFile), ALPNProtocols: ["h2"] };
  return { caFile: ca.caFile, options };
}

test("a failed connection is reported with a plain reason instead of the gRPC library's error text", async (t) => {
  const { caFile, options } = await serverCertificate(t);
  const http1 = await listening(
    t,
    createServer((socket) => socket.on("error", () => {}).end("HTTP/1.1 400 Bad Request\r\n\r\n")),
  );
  const secure = await listening(t, createTlsServer({ ...options, requestCert: true }));
  const cases: readonly (readonly [endpoint: string, reason: RegExp, tls?: MemberTls, timeoutMs?: number])[] =
    [
      [`http://127.0.0.1:${await freePort()}`, /^connection refused$/],
      [`http://${await listening(t, createServer())}`, /^no response within 0\.05 s$/, {}, 50],
      [`http://${http1}`, /^the (server does not speak gRPC|connection was closed)/],
      [`https://${http1}`, /^the server does not speak TLS/],
      [
        `https://${secure}`,
        /^the server's certificate cannot be trusted: unable to get local issuer certificate$/,
      ],
      [`https://${secure}`, /client certificate|certificate required|connection was closed/, { caFile }],
    ];
  for (const [endpoint, reason, tls, timeoutMs = 60_000] of cases) {
    const client = new MemberClient(endpoint, { tls, login: undefined, timeoutMs });
    const error = await client.status().catch((thrown) => thrown);
    client.close();
    assert.match(error.details, reason);
    assert.equal(error.message, `the request to ${endpoint} failed: ${error.details}`);
    assert.doesNotMatch(error.message, /Resolution note|Last error|Deadline/);
  }
});

test("discovery checks an IP address against the certificate, and does not send it as the TLS server name", async (t) => {
  const { caFile, options } = await serverCertificate(t);
  const sentName = Promise.withResolvers<unknown>();
  // A client sends HTTP/2's preface only after it has accepted the certificate.
  const server = createTlsServer(options, (socket) =>
    socket.once("data", () => {
      sentName.resolve(socket.servername);
      socket.destroy();
    }),
  );
  const client = new RegistryClient({
    kind: "service",
    token: "t",
    endpoints: [await listening(t, server)],
    login: undefined,
    dialTimeoutMs: 60_000,
    requestTimeoutMs: 60_000,
    keepaliveTimeMs: 60_000,
    keepaliveTimeoutMs: 60_000,
    usesTls: true,
    checksCertificate: true,
    caFile,
    certFile: "",
    keyFile: "",
  });
  t.after(() => client.close());
  const failure = client.get("a").catch((error: Error) => error.message);
  assert.equal(await Promise.race([sentName.promise, failure]), "address.invalid");
});

const rejection = (text: string) => new RequestError("x", "member", { details: `etcdserver: ${text}` });
const tokenOf = (headers: Headers) => headers["token"] ?? "";

/** A stub that accepts only `token`, or any request if it is undefined. `anonymousText` is its error without a token. */
function memberOf(token: string | undefined, anonymousText = "user name is empty", fallsBack = true) {
  const member = { token, logins: 0, isWithoutQuorum: false };
  const session = new Session([root], { fallsBack });
  const authenticate = async () => {
    member.logins++;
    if (member.isWithoutQuorum) throw rejection("request timed out");
    if (member.token === undefined) throw rejection("authentication is not enabled");
    return { token: member.token };
  };
  const send = (): Promise<string> =>
    session.call(async (headers) => {
      const shown = tokenOf(headers);
      if (member.token === undefined || shown === member.token) return shown;
      throw rejection(shown === "" ? anonymousText : "invalid auth token");
    }, authenticate);
  return { member, ask: send };
}

test("a session reuses its token until the member rejects it", async () => {
  const { member, ask: send } = memberOf("one");
  assert.deepEqual([await send(), await send(), member.logins], ["one", "one", 1]);
  member.token = "two";
  assert.deepEqual([await send(), await send(), member.logins], ["two", "two", 2]);
});

test("a session keeps working when authentication is enabled and then disabled", async () => {
  const { member, ask: send } = memberOf(undefined);
  assert.deepEqual([await send(), await send(), member.logins], ["", "", 1]);
  member.token = "one";
  assert.equal(await send(), "one");
  member.token = undefined;
  await send();
  assert.equal(member.logins, 2);
});

for (const text of ["user name not found", "permission denied"]) {
  test(`a session authenticates when a request without a token fails with "${text}"`, async () => {
    const { member, ask: send } = memberOf(undefined, text);
    await send();
    Object.assign(member, { token: "one", isWithoutQuorum: true });
    await assert.rejects(send(), /request timed out/);
    member.isWithoutQuorum = false;
    assert.equal(await send(), "one");
  });

  test(`a session does not retry a request that carried a token and failed with "${text}"`, async () => {
    const session = new Session([root]);
    let calls = 0;
    const send = async () => {
      calls++;
      throw rejection(text);
    };
    for (const expected of [1, 2]) {
      await assert.rejects(
        session.call(send, async () => ({ token: "one" })),
        new RegExp(text),
      );
      assert.equal(calls, expected);
    }
  });
}

test("sends requests without a token when the login fails, and reports why it failed", async () => {
  const { member, ask: send } = memberOf("one");
  member.isWithoutQuorum = true;
  await assert.rejects(send(), /request timed out/);
  member.token = undefined;
  assert.equal(await send(), "");
});

test("a session with fallsBack disabled returns the login error instead of sending the request without a token", async () => {
  const { member, ask: send } = memberOf(undefined, "user name is empty", false);
  member.isWithoutQuorum = true;
  await assert.rejects(send(), /request timed out/);
});

test("a session tries its credentials in order, and stops at any error other than a wrong password", async () => {
  const logins = ["a", "b", "c"].map((name) => ({ name, password: name }));
  const tried: string[] = [];
  const accept = (error: RequestError) =>
    new Session(logins).headers(async ({ name }) => {
      tried.push(name);
      if (name === "a") throw error;
      return { token: `token of ${name}` };
    });
  const wrong = rejection("authentication failed, invalid user ID or password");
  assert.deepEqual(await accept(wrong), { token: "token of b" });
  await assert.rejects(accept(rejection("request timed out")), /request timed out/);
  assert.deepEqual(tried, ["a", "b", "a"]);
});
