// Runs the whole operator against an API server that lacks the CRDs of users and roles, and forbids one namespace.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { KubeConfig } from "@kubernetes/client-node";
import { eventually } from "../node/lib/testing/eventually.ts";
import { freePort } from "../node/lib/testing/scratch.ts";
import { schemaRevision, schemaRevisionAnnotation } from "./api/group.ts";
import { observationOf } from "./clusters/decide/testing/situation.ts";
import { MemoryApi } from "./clusters/testing/memory-api.ts";
import { ApiError, type ApiRequest } from "./kube/client.ts";
import type { Logger } from "./lib/log.ts";
import { runOperator } from "./operator.ts";
import { settingsOf } from "./settings.ts";

const crds = ["clusters", "members", "snapshots", "snapshotschedules", "restores", "defrags"];
const unknown = /\/etcdlike(users|roles)(\/|$)/;
const forbidden = /\/namespaces\/gone\//;

async function responseOf(api: MemoryApi, request: IncomingMessage): Promise<unknown> {
  const url = new URL(request.url ?? "", "http://server");
  const name = /\/customresourcedefinitions\/etcdlike(\w+)\./.exec(url.pathname)?.[1];
  if (name !== undefined && crds.includes(name)) {
    return { metadata: { name, annotations: { [schemaRevisionAnnotation]: String(schemaRevision) } } };
  }
  if (name !== undefined || unknown.test(url.pathname)) {
    throw new ApiError({ status: 404, reason: "NotFound", message: `${url.pathname} is not there` });
  }
  if (forbidden.test(url.pathname))
    throw new ApiError({ status: 403, reason: "Forbidden", message: url.pathname });
  const body = await text(request);
  return api.request({
    method: (request.method ?? "") as ApiRequest["method"],
    path: url.pathname,
    query: Object.fromEntries(url.searchParams),
    ...(body === "" ? {} : { body: JSON.parse(body) as unknown }),
    contentType: request.headers["content-type"] ?? "",
  });
}

function serverOf(api: MemoryApi) {
  return createServer((request, response) => {
    if (request.url?.includes("watch=true") === true && !unknown.test(request.url)) {
      response.writeHead(200).flushHeaders();
      return;
    }
    responseOf(api, request).then(
      (body) => response.writeHead(200).end(JSON.stringify(body)),
      (error: ApiError) => {
        const { status: code = 500, reason, message } = error;
        response.writeHead(code).end(JSON.stringify({ code, reason, message }));
      },
    );
  });
}

async function portOf(server: ReturnType<typeof createServer>): Promise<number> {
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}

test("the operator becomes ready even if the user and role CRDs are missing and one namespace is forbidden", async () => {
  const api = new MemoryApi();
  await api.request({
    method: "POST",
    path: "/apis/etcdlike.io/v1alpha1/namespaces/default/etcdlikeclusters",
    body: { kind: "EtcdLikeCluster", metadata: { name: "c" }, spec: observationOf({}).cluster.spec },
  });
  const server = serverOf(api);
  const config = new KubeConfig();
  config.loadFromClusterAndUser(
    { name: "test", server: `http://127.0.0.1:${await portOf(server)}`, skipTLSVerify: true },
    { name: "test" },
  );
  const port = await freePort();
  const messages: string[] = [];
  const note = (message: string) => void messages.push(message);
  const log: Logger = { info: note, warn: note, error: note };
  const stop = new AbortController();
  const settings = settingsOf(["--namespaces=default,gone", `--listen=127.0.0.1:${port}`]);
  const running = runOperator(settings, config, log, stop.signal);
  try {
    await eventually("it is ready", async () => {
      const body = await fetch(`http://127.0.0.1:${port}/readyz`).catch(() => undefined);
      return body?.status === 200;
    });
    await eventually("it makes the first object of the cluster", () => api.all("services").length > 0);
    await eventually("it reports the namespace", () =>
      messages.some((message) => message.includes("missing or forbidden")),
    );
    const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
    assert.match(metrics, /accessible\{namespace="default"\} 1\n.*accessible\{namespace="gone"\} 0\n/);
  } finally {
    stop.abort();
    assert.equal(await running, "stopped");
    server.close();
    server.closeAllConnections();
  }
  const about = messages.filter((message) => message.includes("EtcdLikeUser"));
  assert.deepEqual(
    about,
    Array(2).fill("cannot list EtcdLikeUser and EtcdLikeRole objects"),
    "once for each namespace",
  );
});
