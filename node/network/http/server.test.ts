import assert from "node:assert/strict";
import { once } from "node:events";
import { type IncomingHttpHeaders, type IncomingMessage, request } from "node:http";
import { type AddressInfo, connect, createServer } from "node:net";
import { test } from "node:test";
import { type LogFields, silentLogger } from "../../lib/log.ts";
import { guardOf, requestInfoOf } from "./guard.ts";
import { type HttpServerOptions, MemberHttpServer } from "./server.ts";
import { startHttpServer } from "./testing/server.ts";

interface FakeMember {
  alarms: string[];
  hasLeader: boolean;
  isLearner: boolean;
  readError: string | undefined;
  linearizableError: string | undefined;
}

interface TestResponse {
  readonly status: number;
  readonly body: string;
  readonly headers: IncomingHttpHeaders;
}

type Fetch = (
  path: string,
  options?: { method?: string; headers?: Record<string, string> },
) => Promise<TestResponse>;

async function withServer(
  changes: Partial<HttpServerOptions>,
  use: (send: Fetch, fake: FakeMember, warnings: string[]) => Promise<void>,
): Promise<void> {
  const fake: FakeMember = {
    alarms: [],
    hasLeader: true,
    isLearner: false,
    readError: undefined,
    linearizableError: undefined,
  };
  const warnings: string[] = [];
  const warn = (message: string, fields?: LogFields): void => {
    warnings.push(`${message} ${JSON.stringify(fields)}`);
  };
  const server = new MemberHttpServer({
    onUnexpected() {},
    kind: "client",
    member: {
      alarms: () => fake.alarms.map((name) => ({ name, text: `alarm:${name} ` })),
      hasLeader: () => fake.hasLeader,
      isLearner: () => fake.isLearner,
      clusterVersion: () => (fake.hasLeader ? "3.6.0" : undefined),
      storageVersion: () => "3.6.0",
      serverVersion: () => "3.6.14",
      commandLine: ["etcdlike"],
      debugVars: () => ({ cmdline: ["etcdlike"], "raft.status": { term: 2 } }),
      async probeRead({ isSerializable }) {
        const error = fake.readError ?? (isSerializable ? undefined : fake.linearizableError);
        if (error !== undefined) throw new Error(error);
      },
    },
    log: { debug() {}, info() {}, warn, error: warn },
    metrics: { health() {}, check() {} },
    scrape: async () => "# metrics\n",
    scrapeContentType: "text/plain; version=0.0.4; charset=utf-8",
    corsOrigins: ["*"],
    hostWhitelist: ["*"],
    ...changes,
  });
  const listener = createServer((socket) => server.serve(socket)).listen(0, "127.0.0.1");
  await once(listener, "listening");
  const { port } = listener.address() as AddressInfo;
  const send: Fetch = async (path, { method = "GET", headers = {} } = {}) => {
    const sent = request({ host: "127.0.0.1", port, path, method, headers }).end();
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    const body = Buffer.concat(await response.toArray()).toString();
    return { status: response.statusCode ?? 0, body, headers: response.headers };
  };
  try {
    await use(send, fake, warnings);
  } finally {
    listener.close();
    await server.stop(1000);
  }
}

test("/health reports the first failing check", () =>
  withServer({}, async (send, fake) => {
    const healthy = { status: 200, body: '{"health":"true","reason":""}' };
    const sick = (reason: string) => ({ status: 503, body: `{"health":"false","reason":"${reason}"}\n` });
    const health = async (query = "") => {
      const { status, body } = await send(`/health${query}`);
      return { status, body };
    };
    assert.deepEqual(await health(), healthy);
    fake.linearizableError = "etcdserver: request timed out";
    assert.deepEqual(await health(), sick("RANGE ERROR:etcdserver: request timed out"));
    assert.deepEqual(await health("?serializable=true"), healthy);
    fake.hasLeader = false;
    assert.deepEqual(await health(), sick("RAFT NO LEADER"));
    assert.deepEqual(await health("?serializable=true"), healthy);
    fake.alarms = ["NOSPACE", "CORRUPT"];
    assert.deepEqual(await health("?serializable=true"), sick("ALARM NOSPACE"));
    assert.deepEqual(await health("?serializable=true&exclude=NOSPACE"), sick("ALARM CORRUPT"));
    assert.deepEqual(await health("?serializable=true&exclude=NOSPACE&exclude=CORRUPT"), healthy);
  }));

test("/livez and /readyz report their checks in etcd's format", () =>
  withServer({}, async (send, fake, warnings) => {
    const body = async (path: string) => {
      const response = await send(path);
      assert.equal(response.headers["content-type"], "text/plain; charset=utf-8");
      return `${response.status} ${response.body}`;
    };
    assert.equal(await body("/livez"), "200 ok\n");
    assert.equal(await body("/livez?verbose"), "200 [+]serializable_read ok\nok\n");
    assert.equal(await body("/readyz/non_learner?verbose"), "200 [+]non_learner ok\nok\n");
    assert.equal(await body("/livez/linearizable_read"), "404 404 page not found\n");
    assert.equal(
      await body("/readyz?verbose&exclude=linearizable_read&exclude=bogus"),
      "200 [+]data_corruption ok\n[+]serializable_read ok\n[+]non_learner ok\nok\n",
    );
    assert.deepEqual(warnings, [
      'some health checks cannot be excluded {"missing-health-checks":"\\"bogus\\""}',
    ]);
    fake.linearizableError = "etcdserver: no leader";
    fake.alarms = ["CORRUPT"];
    fake.isLearner = true;
    assert.equal(
      await body("/readyz"),
      "503 [-]data_corruption failed: alarm activated: CORRUPT\n[+]serializable_read ok\n" +
        "[-]linearizable_read failed: etcdserver: no leader\n[-]non_learner failed: not supported for learner\n\n",
    );
    assert.equal(await body("/livez"), "200 ok\n");
  }));

test("unsupported methods get Go's 405 response, and OPTIONS succeeds on any path", () =>
  withServer({}, async (send) => {
    for (const path of ["/health", "/readyz", "/version"]) {
      const response = await send(path, { method: "POST" });
      assert.deepEqual(
        [response.status, response.body, response.headers.allow],
        [405, "Method Not Allowed\n", "GET"],
      );
    }
    const preflight = await send("/bogus", { method: "OPTIONS" });
    assert.deepEqual([preflight.status, preflight.body], [200, ""]);
    assert.equal(preflight.headers["access-control-allow-origin"], "*");
    const missing = await send("/bogus");
    assert.deepEqual([missing.status, missing.body], [404, "404 page not found\n"]);
    assert.equal(missing.headers["access-control-allow-headers"], "accept, content-type, authorization");
    assert.equal(missing.headers["access-control-allow-methods"], "POST, GET, OPTIONS, PUT, DELETE");
  }));

test("/version lists etcd's version fields first", () =>
  withServer({}, async (send, fake) => {
    const { body, headers } = await send("/version");
    assert.match(body, /^\{"etcdserver":"3\.6\.14","etcdcluster":"3\.6\.0","storage":"3\.6\.0","etcdlike":"/);
    assert.equal(headers["content-type"], "application/json");
    fake.hasLeader = false;
    assert.match((await send("/version")).body, /"etcdcluster":"not_decided"/);
  }));

test("/debug/vars prints one variable per line, as Go does", () =>
  withServer({}, async (send) => {
    const { body, headers } = await send("/debug/vars");
    assert.equal(body, '{\n"cmdline": ["etcdlike"],\n"raft.status": {"term":2}\n}\n');
    assert.equal(headers["content-type"], "application/json; charset=utf-8");
    assert.equal((await send("/debug/vars", { method: "POST" })).status, 405);
  }));

test("a path with empty or dot segments is redirected to its cleaned form", () =>
  withServer({}, async (send) => {
    for (const [path, location] of [
      ["//health?serializable=true", "/health?serializable=true"],
      ["/bogus/../version", "/version"],
      ["///bogus//", "/bogus/"],
      ["//a%20<b", "/a%2520%3Cb"],
    ] as const) {
      const { status, headers, body } = await send(path);
      assert.deepEqual([status, headers.location], [307, location]);
      assert.equal(body, `<a href="${location}">Temporary Redirect</a>.\n\n`);
      const posted = await send(path, { method: "POST" });
      assert.deepEqual([posted.status, posted.headers.location, posted.body], [307, location, ""]);
    }
  }));

test("/metrics returns the text of the metrics registry", () =>
  withServer({}, async (send) => {
    const { status, body, headers } = await send("/metrics");
    assert.deepEqual([status, body], [200, "# metrics\n"]);
    assert.equal(headers["content-type"], "text/plain; version=0.0.4; charset=utf-8");
  }));

test("headers may have 64 KiB, and larger ones get status 431", () =>
  withServer({}, async (send) => {
    const statusOf = async (bytes: number) =>
      (await send("/version", { headers: { cookie: "c".repeat(bytes) } })).status;
    assert.deepEqual([await statusOf(65_000), await statusOf(66_000)], [200, 431]);
  }));

test("a header that follows thousands of others is not dropped", () =>
  withServer({ corsOrigins: ["http://good.example"] }, async (send) => {
    const others = Object.fromEntries(Array.from({ length: 3000 }, (_, i) => [`x${i}`, "y"]));
    const { headers } = await send("/version", { headers: { ...others, origin: "http://good.example" } });
    assert.equal(headers["access-control-allow-origin"], "http://good.example");
  }));

test("a metrics listener serves /health and /metrics, but does not serve /version or send CORS headers", () =>
  withServer({ kind: "metrics" }, async (send) => {
    assert.equal((await send("/health")).status, 200);
    assert.equal((await send("/metrics")).headers["access-control-allow-origin"], undefined);
    for (const path of ["/version", "/debug/vars"]) assert.equal((await send(path)).status, 404);
  }));

test("pipelined requests are handled one at a time, in order", async () => {
  let [running, most, scrapes] = [0, 0, 0];
  const scrape = async (): Promise<string> => {
    most = Math.max(most, ++running);
    await new Promise((resolve) => setImmediate(resolve));
    running--;
    return `${++scrapes}\n`;
  };
  const server = startHttpServer({ scrape });
  const listener = createServer((socket) => server.serve(socket)).listen(0, "127.0.0.1");
  await once(listener, "listening");
  const socket = connect((listener.address() as AddressInfo).port, "127.0.0.1");
  const get = (more = "") => `GET /metrics HTTP/1.1\r\nHost: a\r\n${more}\r\n`;
  socket.write(get().repeat(49) + get("Connection: close\r\n"));
  const responses = Buffer.concat(await socket.toArray()).toString();
  assert.deepEqual(
    [...responses.matchAll(/\r\n\r\n(\d+)\n/g)].map(([, number]) => Number(number)),
    Array.from({ length: 50 }, (_, i) => i + 1),
  );
  assert.equal(most, 1);
  listener.close();
  await server.stop(1000);
});

test("the CORS origins and the host whitelist are enforced", () =>
  withServer({ corsOrigins: ["http://good.example"], hostWhitelist: ["good.example"] }, async (send) => {
    const host = "good.example:2379";
    const good = await send("/health", { headers: { host, origin: "http://good.example" } });
    assert.equal(good.headers["access-control-allow-origin"], "http://good.example");
    const other = await send("/health", { headers: { host, origin: "http://bad.example" } });
    assert.equal(other.headers["access-control-allow-origin"], undefined);
    assert.equal((await send("/health", { headers: { host: "bad.example" } })).status, 421);
  }));

test("the host whitelist check prefers the host of an absolute URL to the Host header, ignores the port, and is skipped over TLS", () => {
  const guard = guardOf({
    kind: "client",
    log: silentLogger,
    corsOrigins: [],
    hostWhitelist: ["good", "::1", ""],
  });
  const isRejected = (url: string, host: string | undefined, socket = {}): boolean => {
    const request = { url, headers: { host }, socket } as IncomingMessage;
    return guard(requestInfoOf(request)).reply?.status === 421;
  };
  for (const host of ["good", "good:2379", "[::1]:2379", undefined])
    assert.equal(isRejected("/", host), false, host);
  for (const host of ["GOOD", "bad", "[::1]", "good:1:2"]) assert.equal(isRejected("/", host), true, host);
  assert.equal(isRejected("http://bad/health", "good"), true);
  assert.equal(isRejected("http://x@good:80/health", "bad"), false);
  assert.equal(isRejected("//bad/health", "good"), false);
  assert.equal(isRejected("/", "bad", { encrypted: true }), false);
});
