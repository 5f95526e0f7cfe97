import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { utf8 } from "../lib/bytes.ts";
import { redactText } from "../lib/text/redact.ts";
import { decide } from "./command-line.ts";
import { environmentName, flagTable } from "./flags.ts";
import { redactArguments, redactPath } from "./secrets.ts";

test("the logged command line has no password, in any form of a flag", () => {
  for (const argv of [
    ["--discovery-password", "hunter2"],
    ["-discovery-password=hunter2"],
    ["--discovery-password", "--hunter2=x"],
    ["--name", "a", "--discovery-user=root:hunter2\nmore"],
    ["--discovery-proxy", "http://me:hunter2@proxy:3128"],
    ["--discovery-endpoints=https://a:1,https://me:p@hunter2@b:2"],
    ["--discovery-proxy=me:hunter2@proxy:3128"],
    ["--cors", "https://me:a/hunter2@b"],
    ["--cors", "https://b/?access_token=hunter2"],
    ["--discovery-password", "my", "-hunter2", "hunter2", "--name", "a"],
    ["--client-key-file", "hunter2"],
    ["--auth-token=jwt,sign-method=HS256,priv-key=hunter2=="],
    ["--auth-token=hunter2"],
    ["--name", ..."-----BEGIN PRIVATE KEY----- hunter2 -----END PRIVATE KEY-----".split(" ")],
    ["put", "--user", "root:hunter2", "--password=hunter2"],
  ])
    assert.doesNotMatch(redactArguments(argv).join(" "), /hunter2/, argv.join(" "));
});

test("the logged command line keeps all other arguments", () => {
  const argv = [
    "--name",
    "discovery-password",
    "--initial-cluster=a@x=http://a:2380,b@x=http://b:2380",
    "--key-file",
    "/k.pem",
  ];
  assert.deepEqual(redactArguments(argv), argv);
});

test("the notices about environment variables have no secret", () => {
  const environment = {
    ETCD_DISCOVERY_ENDPOINTS: "http://registry:2379",
    ETCD_DISCOVERY_TOKEN: "cluster",
    ETCD_DISCOVERY_USER: "root:hunter2",
    ETCD_DISCOVERY_PASSWORD: "hunter2",
    ETCD_PASSWORD: "hunter2",
    ETCD_ADMIN_PW: "hunter2",
    ETCD_USERNAME: "root:hunter2",
    ETCD_EXTRA_AUTH_FLAGS: "--user root:hunter2",
    ETCD_BACKUP_SECRET: "hunter2",
    ETCD_URL: "https://root:hunter2@etcd:2379",
  };
  const decision = decide({ argv: [], environment, readFile: () => assert.fail("there is no file") });
  assert.equal(decision.kind, "run");
  const text = JSON.stringify(decision.notices);
  assert.doesNotMatch(text, /hunter2/);
  for (const name of Object.keys(environment)) assert.ok(text.includes(name), name);
});

test("the error about a rejected URL has no login", () => {
  const url = "http://me:hunter2@127.0.0.1";
  for (const input of [
    { argv: [`--advertise-client-urls=${url}`], environment: {} },
    { argv: [], environment: { ETCD_ADVERTISE_CLIENT_URLS: url } },
  ]) {
    const text = JSON.stringify(decide({ ...input, readFile: () => assert.fail("there is no file") }));
    assert.match(text, /invalid value/);
    assert.doesNotMatch(text, /hunter2/);
  }
});

test("a login in a discovery endpoint is rejected, and not logged", () => {
  for (const endpoint of ["me:hunter2@registry:2379", "http://me:hunter2/x@registry:2379"]) {
    const environment = { ETCD_DISCOVERY_ENDPOINTS: endpoint, ETCD_DISCOVERY_TOKEN: "cluster" };
    const text = JSON.stringify(
      decide({ argv: [], environment, readFile: () => assert.fail("there is no file") }),
    );
    assert.match(text, /use --discovery-user/);
    assert.doesNotMatch(text + redactArguments(["--discovery-endpoints", endpoint]), /hunter2/);
  }
});

test("a secret stays hidden after a mistake in quotes, separators or YAML", () => {
  const argvs = [
    ["--discovery-password hunter2"],
    ["--name=a --discovery-password=hunter2"],
    ["--name", "a --discovery-user root:hunter2"],
    ["--snapshot-count=5 --discovery-password hunter2"],
    ["etcd --discovery-password hunter2"],
    ["discovery-password=hunter2"],
    ["--unknown", "hunter2"],
    ["--auth-token=jwt,sign-method=HS256;priv-key=hunter2"],
    ["--auth-token=jwt,pub-key=/dev/null priv-key=hunter2"],
    ["--advertise-client-urls=http://root:12/hunter2@host:2379"],
    ["--initial-cluster=a=http://root:12,hunter2@host:2380"],
    ["--discovery-token=hunter2"],
  ];
  const environments = [{ ETCD_OPTS: "-p hunter2" }, { ETCD_NAME: "a --discovery-password hunter2" }];
  const values = ["*hunter2", "|hunter2", "!!int hunter2", '"x" hunter2', "]hunter2"];
  const files = [
    ...values.map((value) => `discovery-config:\n  auth:\n    password: ${value}`),
    "discovery-config: {auth: {password:hunter2}}",
  ];
  for (const { argv = [], environment = {}, file = "" } of [
    ...argvs.map((argv) => ({ argv })),
    ...environments.map((environment) => ({ environment })),
    ...files.map((file) => ({ argv: ["--config-file=etcd.yaml"], file })),
  ] as { argv?: string[]; environment?: Record<string, string>; file?: string }[]) {
    const decision = decide({ argv, environment, readFile: () => utf8(file) });
    const text = inspect([decision, redactArguments(argv)], { depth: 9 });
    assert.doesNotMatch(text, /hunter2/, JSON.stringify([argv, environment, file]));
  }
});

const pem = "-----BEGIN EC PRIVATE KEY-----\nMHc/hunter2+\nAA==\n-----END EC PRIVATE KEY-----\n";

test("a secret in place of a path reaches neither the configuration nor an error, from any source", () => {
  const flags = [...flagTable.keys()].filter((name) => /-file$|^discovery-(key|cert|cacert)$/.test(name));
  for (const secret of [pem, btoa(pem), "hunter2", "/hunter2+x/y=", "a/hunter2.b"]) {
    const readFile = (path: string): Uint8Array => {
      if (path !== "etcd.yaml") throw new Error("no such file");
      return utf8(
        JSON.stringify({ "peer-transport-security": { "cert-file": "c.pem", "key-file": secret } }),
      );
    };
    for (const input of [
      ...flags.map((flag) => ({ argv: [`--${flag}`, secret], environment: {} })),
      ...flags.map((flag) => ({ argv: [], environment: { [environmentName(flag)]: secret } })),
      { argv: [`--auth-token=jwt,sign-method=HS256,priv-key=${secret}`], environment: {} },
      { argv: ["--key-file", ...secret.split(/\s/)], environment: {} },
      { argv: ["--config-file=etcd.yaml"], environment: {} },
      { argv: [], environment: { ETCDLIKE_IMAGE: "bitnami", ETCD_ROOT_PASSWORD_FILE: secret } },
    ]) {
      const text = inspect([decide({ ...input, readFile }), redactArguments(input.argv)], { depth: 9 });
      assert.doesNotMatch(text, /hunter2|LS0t/, JSON.stringify(input));
    }
  }
});

test("a path stays if its file or its first directory exists, or if it resembles no secret", () => {
  const paths = ["", "/dev/fd/63", "./key", "/dev", "/not/mounted", "/Not/tls.key", "server.pem"];
  assert.deepEqual(paths.map(redactPath), paths);
});

test("a text loses its private keys and logins, and nothing else", () => {
  assert.equal(redactText(`open ${pem}: no`), "open <redacted>\n: no");
  assert.equal(redactText("a=http://a:1,b=http://me:p/w@b:2"), "a=http://a:1,b=http://<redacted>@b:2");
  const plain = 'http://[::1]:2379/a@b, "https://a:1","me@example.com" -----BEGIN CERTIFICATE-----';
  assert.equal(redactText(plain), plain);
});

test("a member's name with an @ is not taken for a login", () => {
  const argv = [
    "--name=etcd@a",
    "--initial-advertise-peer-urls=http://a:2380",
    "--initial-cluster=etcd@a=http://a:2380,etcd@b=http://b:2380",
  ];
  assert.equal(decide({ argv, environment: {}, readFile: () => utf8("") }).kind, "run");
});
