// The requests that are sent to both gateways, in order. Keys and values are base64: Zm9v is foo, YmFy is bar.

import { type GatewayRequest, lastToken } from "./send.ts";

const post = (path: string, body: string, more: Partial<GatewayRequest> = {}): GatewayRequest => ({
  path,
  body,
  ...more,
});
const range = (body: string): GatewayRequest => post("/v3/kv/range", body);
const put = (body: string): GatewayRequest => post("/v3/kv/put", body);
const txn = (body: string): GatewayRequest => post("/v3/kv/txn", body);

const kv: readonly GatewayRequest[] = [
  put(`{"key":"Zm9v","value":"YmFy"}`),
  put(`{"key":"Zm9v","value":"YmF6","prevKv":true}`),
  put(`{"key":"Zm9v","value":"YmF6","prev_kv":true,"ignoreLease":false}`),
  put(`{"key":"Zm9vMQ==","value":""}`),
  put(`{"key":"Zm9vMg==","value":"__-_"}`),
  put(`{"key":"Zm9vMw","value":"//+/","lease":0}`),
  put(`{"key":"Zm9v","lease":"12345"}`),
  put(`{"key":"Zm9v","value":"YQ==","ignore_value":true}`),
  put(`{"value":"YQ=="}`),
  range(`{"key":"Zm9v"}`),
  range(`{"key":"Zm9v","range_end":"Zm9w"}`),
  range(`{"key":"Zm9v","rangeEnd":"Zm9w","limit":"2","sortOrder":"DESCEND","sort_target":"MOD"}`),
  range(`{"key":"AA==","range_end":"AA==","keys_only":true,"serializable":true}`),
  range(`{"key":"AA==","range_end":"AA==","count_only":true}`),
  range(`{"key":"Zm9v","revision":2}`),
  range(`{"key":"Zm9v","revision":"100"}`),
  range(`{"key":"Zm9v","revision":9223372036854775807}`),
  range(`{"key":"bm9uZQ=="}`),
  txn(`{"compare":[{"key":"Zm9v","target":"VALUE","result":"EQUAL","value":"YmF6"}],
      "success":[{"requestRange":{"key":"Zm9v"}},{"request_put":{"key":"YQ==","value":"YQ==","prev_kv":true}},
      {"request_delete_range":{"key":"Zm9vMQ==","prev_kv":true}},{"request_txn":{"success":[{"request_range":{"key":"YQ=="}}]}}],
      "failure":[]}`),
  txn(
    `{"compare":[{"key":"Zm9v","target":"VERSION","result":"GREATER","version":"100"}],"failure":[{"requestRange":{"key":"Zm9v"}}]}`,
  ),
  txn(`{"compare":[{"key":"Zm9v","value":"YmFy","version":1}]}`),
  txn(`{"success":[{"request_put":{"key":"YQ=="}},{"request_put":{"key":"YQ=="}}]}`),
  txn(`{"success":[{}]}`),
  txn(`{}`),
  post("/v3/kv/deleterange", `{"key":"Zm9vMg==","prev_kv":true}`),
  post("/v3/kv/deleterange", `{"key":"bm9uZQ=="}`),
  post("/v3/kv/compaction", `{"revision":3}`),
  post("/v3/kv/compaction", `{"revision":3}`),
  post("/v3/kv/compaction", `{"revision":"1000","physical":true}`),
  range(`{"key":"Zm9v","revision":2}`),
];

const rangeBodies: readonly string[] = [
  "",
  "   ",
  "{}",
  "null",
  "[]",
  "[",
  "{",
  "x",
  "5",
  "5x",
  "-",
  "tru",
  "trux",
  "true",
  `"a`,
  `"abc"`,
  `{"key"}`,
  `{"key":}`,
  `{"key":"Zm9v"`,
  `{"key":"Zm9v",}`,
  `{"key":"Zm9v"]`,
  `{key:1}`,
  `{"key":"Zm9v"}x`,
  `{"key":"Zm9v"} {"key":"YQ=="}`,
  `\n\n  {\n"key":\n  5}`,
  `{"key":5}`,
  `{"key":[1]}`,
  `{"key":{}}`,
  `{"key":true}`,
  `{"key":null}`,
  `{"key":"%%%"}`,
  `{"key":"Zm9v="}`,
  `{"key":"Zm9vYg="}`,
  `{"key":"Zm9vYg=="}`,
  `{"key":"Zm9vYg"}`,
  `{"key":"Zm9vY"}`,
  `{"key":"Zm9v\\n"}`,
  `{"key":"Z\\n\\n\\nm9v"}`,
  `{"key":"Zm=v"}`,
  `{"key":"+_8="}`,
  `{"key":"Zm9v","key":"Zm9v"}`,
  `{"key":null,"key":"Zm9v"}`,
  `{"range_end":"Zm9w","rangeEnd":"Zm9w"}`,
  `{"\\u006bey":"Zm\\u0039v"}`,
  `{"key":"\\ud800"}`,
  `{"key":"\\ud800 and more"}`,
  `{"key":"\\ud800\\u0041 and more"}`,
  `{"key":"\\udc00 and more"}`,
  `{"bogus":"\\ud83d\\ude00","key":"Zm9v"}`,
  `{"key":"\\x"}`,
  `{"key":"\\u12"}`,
  `{"key":"\\u12zz"}`,
  `{"key":"\xff"}`,
  `{"bogus":"\xff"}`,
  `{"\xff":1}`,
  `{"key"\n:\xff}`,
  `{"key":"a\nb"}`,
  `{"key":"a\x00b"}`,
  `{"key":\x7f}`,
  `{"key":\x07}`,
  `{"key":'}`,
  `{"bogus":{"a":[1,{"b":null}],"c":"d"},"other":[[],{}],"key":"Zm9v","[x.y]":1}`,
  `{"__proto__":{"limit":1},"constructor":{"prototype":1},"key":"Zm9v"}`,
  `{"key":"Zm9v","limit":1.5}`,
  `{"key":"Zm9v","limit":1.0}`,
  `{"key":"Zm9v","limit":10e-1}`,
  `{"key":"Zm9v","limit":0.1e1}`,
  `{"key":"Zm9v","limit":1e1}`,
  `{"key":"Zm9v","limit":1E+1}`,
  `{"key":"Zm9v","limit":1e30}`,
  `{"key":"Zm9v","limit":0e9999999999}`,
  `{"key":"Zm9v","limit":1e9999999999}`,
  `{"key":"Zm9v","limit":-0}`,
  `{"key":"Zm9v","limit":9223372036854775807}`,
  `{"key":"Zm9v","limit":9223372036854775808}`,
  `{"key":"Zm9v","limit":-9223372036854775808}`,
  `{"key":"Zm9v","limit":-9223372036854775809}`,
  `{"key":"Zm9v","limit":"abc"}`,
  `{"key":"Zm9v","limit":""}`,
  `{"key":"Zm9v","limit":" 5"}`,
  `{"key":"Zm9v","limit":"5 "}`,
  `{"key":"Zm9v","limit":"5 x"}`,
  `{"key":"Zm9v","limit":"5x"}`,
  `{"key":"Zm9v","limit":"1.0"}`,
  `{"key":"Zm9v","limit":"1e1"}`,
  `{"key":"Zm9v","limit":"null"}`,
  `{"key":"Zm9v","limit":01}`,
  `{"key":"Zm9v","limit":1.}`,
  `{"key":"Zm9v","limit":1.x}`,
  `{"key":"Zm9v","limit":1e}`,
  `{"key":"Zm9v","limit":+1}`,
  `{"key":"Zm9v","limit":-x}`,
  `{"key":"Zm9v","limit":true}`,
  `{"key":"Zm9v","limit":{"a":1}}`,
  `{"key":"Zm9v","serializable":"true"}`,
  `{"key":"Zm9v","serializable":1}`,
  `{"key":"Zm9v","sort_order":"BOGUS"}`,
  `{"key":"Zm9v","sort_order":"descend"}`,
  `{"key":"Zm9v","sort_order":2}`,
  `{"key":"Zm9v","sort_order":17}`,
  `{"key":"Zm9v","sort_order":"2"}`,
  `{"key":"Zm9v","sort_order":2147483648}`,
  `{"key":"Zm9v","sort_order":1.5}`,
  `{"key":"Zm9v","sort_order":null}`,
  `{"key":"Zm9v","sort_order":[]}`,
  `${"[".repeat(10_001)}`,
  `{"bogus":${"[".repeat(9_999)}${"]".repeat(9_999)},"key":"Zm9v"}`,
  `{"bogus":${"[".repeat(10_000)}`,
];

const addMember = (body: string): GatewayRequest => post("/v3/cluster/member/add", body);

const lists: readonly GatewayRequest[] = [
  addMember(`{"peerURLs":"http://127.0.0.1:1"}`),
  addMember(`{"peerURLs":[null]}`),
  addMember(`{"peerURLs":[1]}`),
  addMember(`{"peerURLs":["<a&b>"]}`),
  addMember(`{"peerURLs":[]}`),
  txn(`{"compare":{}}`),
  txn(`{"compare":[null]}`),
  txn(`{"compare":[[]]}`),
  txn(`{"compare":["a"]}`),
];

const leases: readonly GatewayRequest[] = [
  post("/v3/lease/grant", `{"ID":"77","TTL":1000}`),
  post("/v3/lease/grant", `{"ID":"77","TTL":1000}`),
  post("/v3/lease/grant", `{"ID":"9223372036854775807","TTL":"1000"}`),
  post("/v3/lease/grant", `{"ID":79,"TTL":-1}`),
  post("/v3/lease/revoke", `{"ID":79}`),
  post("/v3/lease/grant", `{"TTL":9223372036854775807}`),
  put(`{"key":"bGVhc2Vk","lease":77}`),
  range(`{"key":"bGVhc2Vk"}`),
  post("/v3/lease/timetolive", `{"ID":77,"keys":true}`),
  post("/v3/kv/lease/timetolive", `{"ID":"9223372036854775807"}`),
  post("/v3/lease/timetolive", `{"ID":78}`),
  post("/v3/lease/leases", ""),
  post("/v3/kv/lease/leases", "{}"),
  post("/v3/lease/keepalive", `{"ID":77}`),
  post("/v3/lease/keepalive", `{"ID":"77"}{"ID":78}\n{"ID":9223372036854775807}`),
  post("/v3/lease/keepalive", ""),
  post("/v3/lease/keepalive", "x"),
  post("/v3/lease/keepalive", `{"ID":77}x`),
  post("/v3/lease/keepalive", `{"ID":77}{"ID":true}{"ID":77}`),
  post("/v3/kv/lease/revoke", `{"ID":"9223372036854775807"}`),
  post("/v3/lease/revoke", `{"ID":77}`),
  post("/v3/lease/revoke", `{"ID":77}`),
];

const watch = (body: string, lines: number): GatewayRequest => post("/v3/watch", body, { lines });

const watches: readonly GatewayRequest[] = [
  put(`{"key":"dw==","value":"MQ=="}`),
  put(`{"key":"dw==","value":"Mg=="}`),
  post("/v3/kv/deleterange", `{"key":"dw=="}`),
  watch(`{"create_request":{"key":"dw==","start_revision":9,"prev_kv":true}}`, 2),
  watch(`{"createRequest":{"key":"dw==","startRevision":"9","filters":["NOPUT"],"watchId":"5"}}`, 2),
  watch(`{"create_request":{"key":"dw==","start_revision":9,"filters":[1,0]}} {"progress_request":{}}`, 1),
  watch(`{"create_request":{"key":"dw==","start_revision":1}}`, 2),
  watch(`{"create_request":{"key":"dw==","watch_id":7}}{"create_request":{"key":"dw==","watch_id":7}}`, 2),
  watch(
    `{"create_request":{"key":"dw=="}}\n{"cancel_request":{"watch_id":0}}\n{"cancel_request":{"watch_id":5}}`,
    2,
  ),
  watch(`{"create_request":{"key":"dw=="}}{"create_request":{"key":"eA==","range_end":"dw=="}}`, 2),
  watch(`{"create_request":{"key":"dw=="}}{"x`, 1),
];

/** Zy8xZg== is g/1f, the key of lease 31 below g. */
const leader = `"name":"Zw==","key":"Zy8xZg==","lease":31`;

/**
 * Uses a new lease to wait for a lock or election that another lease holds, and times out. The member deletes the
 * waiter's key only after it responds. Revoking the lease ensures that the key is gone, so later revisions are
 * deterministic.
 */
function timedOutWaiter(path: string, name: string, lease: number): readonly GatewayRequest[] {
  return [
    post("/v3/lease/grant", `{"ID":${lease},"TTL":1000}`),
    post(path, `{"name":"${name}","lease":${lease}}`, { headers: { "grpc-timeout": "300m" } }),
    post("/v3/lease/revoke", `{"ID":${lease}}`),
  ];
}

const locks: readonly GatewayRequest[] = [
  post("/v3/lease/grant", `{"ID":31,"TTL":1000}`),
  post("/v3/lock/lock", `{"name":"bA==","lease":31}`),
  ...timedOutWaiter("/v3/lock/lock", "bA==", 32),
  post("/v3/lock/lock", `{"name":"bA==","lease":33}`),
  post("/v3/lock/unlock", `{"key":"bC8xZg=="}`),
  post("/v3/lock/unlock", "{}"),
  post("/v3/election/leader", `{"name":"Zw=="}`),
  post("/v3/election/campaign", `{"name":"Zw==","lease":31,"value":"YQ=="}`),
  ...timedOutWaiter("/v3/election/campaign", "Zw==", 34),
  post("/v3/election/leader", `{"name":"Zw=="}`),
  post("/v3/election/observe", `{"name":"Zw=="}`, { lines: 1 }),
  post("/v3/election/observe", `{"name":"bm9uZQ=="}`, { headers: { "grpc-timeout": "300m" } }),
  post("/v3/election/proclaim", `{"leader":{${leader},"rev":1},"value":"Yg=="}`),
  post("/v3/election/proclaim", "{}"),
  post("/v3/election/resign", `{"leader":{${leader},"rev":1}}`),
  post("/v3/election/resign", "{}"),
  post("/v3/lease/revoke", `{"ID":31}`),
];

const maintenance: readonly GatewayRequest[] = [
  post("/v3/maintenance/status", "{}"),
  post("/v3/maintenance/hash", "{}"),
  post("/v3/maintenance/hashkv", "{}"),
  post("/v3/maintenance/hashkv", `{"revision":"1000"}`),
  post("/v3/maintenance/alarm", `{"action":"GET"}`),
  post("/v3/maintenance/alarm", `{"action":"ACTIVATE","alarm":"NOSPACE","memberID":"5"}`),
  post("/v3/maintenance/alarm", `{"action":2,"alarm":1,"memberID":5}`),
  post("/v3/maintenance/alarm", `{"memberID":-1}`),
  post("/v3/maintenance/alarm", `{"memberID":18446744073709551616}`),
  post("/v3/maintenance/alarm", `{"memberID":18446744073709551615}`),
  post("/v3/maintenance/defragment", "{}"),
  post("/v3/maintenance/snapshot", "{}", { lines: 1 }),
  post("/v3/maintenance/snapshot", "", { lines: 1 }),
  post("/v3/maintenance/snapshot", "[]"),
  post("/v3/maintenance/snapshot", "{}", { headers: { "grpc-timeout": "x" } }),
  post("/v3/maintenance/transfer-leadership", `{"targetID":"1"}`),
  post("/v3/maintenance/downgrade", `{"action":"VALIDATE","version":"3.5"}`),
  post("/v3/maintenance/downgrade", `{"action":"VALIDATE","version":"x<y&z"}`),
  post("/v3/cluster/member/list", "{}"),
  post("/v3/cluster/member/list", `{"linearizable":true}`),
  post("/v3/cluster/member/remove", `{"ID":"1"}`),
  post("/v3/cluster/member/update", `{"ID":"1","peerURLs":["http://127.0.0.1:1"]}`),
  post("/v3/cluster/member/promote", `{"ID":"1"}`),
];

const auth: readonly GatewayRequest[] = [
  post("/v3/auth/authenticate", `{"name":"root","password":"a"}`),
  post("/v3/auth/status", "{}"),
  post("/v3/auth/enable", "{}"),
  post("/v3/auth/disable", "{}"),
  post("/v3/auth/user/add", `{"password":"a"}`),
  post("/v3/auth/user/get", `{"name":"root"}`),
  post("/v3/auth/user/list", "{}"),
  post("/v3/auth/user/delete", `{"name":"root"}`),
  post("/v3/auth/user/changepw", `{"name":"root","password":"a"}`),
  post("/v3/auth/user/grant", `{"user":"root","role":"root"}`),
  post("/v3/auth/user/revoke", `{"name":"root","role":"root"}`),
  post("/v3/auth/role/add", "{}"),
  post("/v3/auth/role/get", `{"role":"root"}`),
  post("/v3/auth/role/list", "{}"),
  post("/v3/auth/role/delete", `{"role":"root"}`),
  post("/v3/auth/role/grant", `{"name":"root","perm":{"permType":"READ","key":"YQ=="}}`),
  post("/v3/auth/role/revoke", `{"role":"root","key":"YQ=="}`),
];

const methodsAndPaths: readonly GatewayRequest[] = [
  ...["GET", "PUT", "DELETE", "PATCH", "HEAD", "OPTIONS"].flatMap((method) => [
    { method, path: "/v3/kv/range", body: `{"key":"Zm9v"}` },
    { method, path: "/v3/bogus" },
  ]),
  { method: "GET", path: "/v3/watch" },
  post("/v3", "{}"),
  post("/v3/", "{}"),
  post("/v3/kv", "{}"),
  post("/v3/kv/range/", "{}"),
  post("/v3//kv/range", "{}"),
  post("/v3/kv/./range?a=b", "{}"),
  post("/v3/bogus/../kv/range", "{}"),
  post("/v3/bogus/%2e%2e/kv/range", "{}"),
  post("/v3beta/kv/../kv/range?a=b", "{}"),
  post("/v3/kv%2frange", `{"key":"Zm9v"}`),
  post("/v3/%zz", "{}"),
  { method: "PROPFIND", path: "/v3/kv/range" },
  post("/v3/kv/range?key=Zm9v", `{"key":"Zm9v"}`),
  post("/v3/kv/%72ange", `{"key":"Zm9v"}`),
  post("/v3/kv/Range", `{"key":"Zm9v"}`),
  post("/v3/kv/range:x", `{"key":"Zm9v"}`),
  post("/v3/kv/__proto__", "{}"),
  post("/v3beta/kv/range", `{"key":"Zm9v"}`),
  post("/v3beta/bogus", "{}"),
  post("/v3beta", "{}"),
  post("/v3alpha/kv/range", "{}"),
  ...["GET", "HEAD", "POST"].flatMap((method) =>
    ["//health?a=b&c", "/bogus/../version", "//v3/kv/range", "/v3/..//kv/", "//a%20(b)'!*c"].map((path) => ({
      method,
      path,
    })),
  ),
  { method: "GET", path: "/health" },
  { method: "GET", path: "/debug/vars/" },
  { method: "GET", path: "/readyz/" },
  { method: "GET", path: "/health/" },
];

const form = "application/x-www-form-urlencoded";

const headers: readonly GatewayRequest[] = [
  ...[form, "application/json", "text/plain", ";;;", "application/grpc", ""].map((type) =>
    post("/v3/kv/range", `{"key":"Zm9v"}`, { headers: { "content-type": type, accept: "text/html" } }),
  ),
  post("/v3/kv/range", `{"key":"Zm9v"}`, { headers: { "accept-encoding": "gzip" } }),
  post("/v3/kv/range", `{"key":"Zm9v"}`, { headers: { "content-encoding": "gzip" } }),
  post("/v3/kv/range", `{"key":"Zm9v"}`, { headers: { origin: "http://example.com" } }),
  post("/v3/kv/range", `{"key":"Zm9v"}`, { headers: { "grpc-metadata-hasleader": "true" } }),
  post("/v3/watch", `{"create_request":{"key":"dw=="}}`, {
    headers: { "grpc-metadata-hasleader": "true" },
    lines: 1,
  }),
  ...["1n", "-1S", "10S", "0S", "xx", "5", "S", "1.5S", "+5S"].map((timeout) =>
    post("/v3/kv/put", `{"key":"Zm9v"}`, { headers: { "grpc-timeout": timeout } }),
  ),
  post("/v3/watch", `{"create_request":{"key":"dw=="}}`, { headers: { "grpc-timeout": "500m" } }),
  post("/v3/watch", "", { headers: { "grpc-timeout": "300m" } }),
  post("/v3/kv/range", `{"key":"Zm9v"}`, {
    headers: { "content-type": form, "x-http-method-override": "POST" },
  }),
  post("/v3/kv/range", `{"key":"Zm9v"}`, {
    headers: { "content-type": form, "x-http-method-override": "get" },
  }),
  post("/v3/kv/range", `{"key":"Zm9v"}`, { headers: { "x-http-method-override": "GET" } }),
];

const socket = (
  path: string,
  messages: readonly string[],
  more: Partial<GatewayRequest> = {},
): GatewayRequest => ({
  path,
  webSocket: { messages },
  ...more,
});

const single = { isSingleRequest: true };

const webSockets: readonly GatewayRequest[] = [
  socket("/v3/watch", [`{"create_request":{"key":"dw=="}}`, `{"create_request":`, `{"key":"eA=="}}`], {
    lines: 2,
  }),
  socket("/v3beta/watch", [`{"create_request":{"key":"dw==","start_revision":9}}{"create_request":{}}`], {
    lines: 3,
  }),
  socket("/v3/lease/grant", [`{"ID":81,"TTL":1000}`], single),
  socket("/v3/lease/keepalive", [`{"ID":81}`, `{"ID":82}`], { lines: 2 }),
  socket("/v3/lease/revoke", [`{"ID":`, "81}"], single),
  socket("/v3/kv/range", [`{"key":"Zm9v"}`], single),
  socket("/v3/kv/range", ["[]"]),
  socket("/v3/kv/range", ["x"]),
  socket("/v3/kv/range?method=GET", [`{"key":"Zm9v"}`], single),
  socket("/v3/maintenance/snapshot", ["{}"], { ...single, lines: 1 }),
  socket("/v3/bogus", []),
  socket("/v3/kv/range", [`{"key":"Zm9v"}`], {
    ...single,
    webSocket: { messages: [`{"key":"Zm9v"}`], protocols: ["Bearer", "token"] },
  }),
  socket("/version", []),
];

const sized = (bytes: number): string => Buffer.alloc(bytes, "x").toString("base64");

const sizes: readonly GatewayRequest[] = [
  put(`{"key":"Zm9v","value":"${sized(1_500_000)}"}`),
  range(`{"key":"Zm9v"}`),
  put(`{"key":"Zm9v","value":"${sized(1_700_000)}"}`),
  put(`{"key":"Zm9v","value":"${sized(3_000_000)}"}`),
  put(`{"key":"Zm9v","value":"YmFy"}`),
];

const authenticated = { headers: { authorization: lastToken } };

/** Adds users, enables authentication, and finally disables it. */
const users: readonly GatewayRequest[] = [
  post("/v3/auth/user/add", `{"name":"root","password":"secret"}`),
  post("/v3/auth/user/add", `{"name":"cn","options":{"no_password":true}}`),
  post("/v3/auth/role/add", `{"name":"root"}`),
  post("/v3/auth/user/grant", `{"user":"root","role":"root"}`),
  post("/v3/auth/role/add", `{"name":"r"}`),
  post("/v3/auth/role/grant", `{"name":"r","perm":{"permType":"READWRITE","key":"YQ==","range_end":"Yg=="}}`),
  post("/v3/auth/role/grant", `{"name":"r","perm":{"permType":1,"key":"Yw=="}}`),
  post("/v3/auth/role/get", `{"role":"r"}`),
  post("/v3/auth/role/get", `{"role":"root"}`),
  post("/v3/auth/enable", "{}"),
  post("/v3/auth/authenticate", `{"name":"root","password":"other"}`),
  range(`{"key":"Zm9v"}`),
  post("/v3/kv/range", `{"key":"Zm9v"}`, { headers: { authorization: "a.1" } }),
  post("/v3/auth/authenticate", `{"name":"root","password":"secret"}`),
  post("/v3/kv/range", `{"key":"Zm9v"}`, authenticated),
  post("/v3/kv/range", `{"key":"Zm9v"}`, { headers: { authorization: `Bearer ${lastToken}` } }),
  post("/v3/kv/range", `{"key":"Zm9v"}`, { headers: { "grpc-metadata-token": lastToken } }),
  post("/v3/watch", `{"create_request":{"key":"Zm9v"}}`, { lines: 1 }),
  post("/v3/watch", `{"create_request":{"key":"Zm9v"}}`, { ...authenticated, lines: 1 }),
  post("/v3/lease/keepalive", `{"ID":"77"}`),
  post("/v3/auth/status", "{}", authenticated),
  post("/v3/auth/user/list", "{}", authenticated),
  post("/v3/auth/user/delete", `{"name":"root"}`, authenticated),
  post("/v3/auth/disable", "{}"),
  post("/v3/auth/disable", "{}", authenticated),
  post("/v3/auth/status", "{}"),
];

export const script: readonly GatewayRequest[] = [
  ...kv,
  ...rangeBodies.map(range),
  ...lists,
  ...leases,
  ...watches,
  ...locks,
  ...maintenance,
  ...auth,
  ...methodsAndPaths,
  ...headers,
  ...webSockets,
  ...sizes,
  ...users,
];
