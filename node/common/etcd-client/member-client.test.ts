import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import {
  type handleServerStreamingCall,
  type handleUnaryCall,
  type Metadata,
  Server,
  ServerCredentials,
  status,
} from "@grpc/grpc-js";
import { codecs } from "../../wire/codecs.ts";
import { type Login, MemberClient } from "./member-client.ts";

const asBytes = (bytes: Uint8Array): Buffer => Buffer.from(bytes);
const method = { requestSerialize: asBytes, requestDeserialize: asBytes };
const answer = { responseSerialize: asBytes, responseDeserialize: asBytes };
const unary = { ...method, ...answer, requestStream: false, responseStream: false };

/** Starts a member that knows one user, or has no authentication. It keeps the tokens that it is sent. */
async function startMember(t: TestContext, user: Login | undefined) {
  const tokens: string[] = [];
  let logins = 0;
  const isKnown = (metadata: Metadata): boolean => {
    const [token = ""] = metadata.get("token").map(String);
    tokens.push(token);
    return user === undefined || token === "a-token";
  };
  const refusal = { code: status.INVALID_ARGUMENT, details: "etcdserver: user name is empty" };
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
  const askStatus: handleUnaryCall<Buffer, Uint8Array> = ({ metadata }, done) => {
    if (isKnown(metadata)) done(null, codecs.StatusResponse.encode(codecs.StatusResponse.create()));
    else done(refusal);
  };
  const snapshot: handleServerStreamingCall<Buffer, Uint8Array> = (call) => {
    if (!isKnown(call.metadata)) {
      call.emit("error", refusal);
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
    { authenticate, status: askStatus, snapshot },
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

test("a client with a login signs in once and shows its token with every call", async (t) => {
  const member = await startMember(t, root);
  const client = member.clientOf(root);
  await client.status();
  for await (const blob of client.snapshot()) assert.deepEqual([...blob], [7]);
  assert.deepEqual(member.tokens, ["a-token", "a-token"]);
  assert.equal(member.logins(), 1);
  await assert.rejects(member.clientOf(undefined).status(), /Status at .* failed: .*user name is empty/);
  const wrong = { name: "root", password: "other" };
  await assert.rejects(member.clientOf(wrong).status(), /Authenticate at .* invalid user ID or password$/);
});

test("a login does no harm where authentication is not enabled", async (t) => {
  const member = await startMember(t, undefined);
  await member.clientOf(root).status();
  assert.deepEqual(member.tokens, [""]);
});

test("a TLS file that cannot be used is named with its flag", () => {
  const tls = { caFile: import.meta.filename, certFile: undefined, keyFile: undefined };
  assert.throws(
    () => new MemberClient("https://127.0.0.1:1", { tls, login: undefined }),
    /--trusted-ca-file: \S+ holds no certificate in PEM/,
  );
});
