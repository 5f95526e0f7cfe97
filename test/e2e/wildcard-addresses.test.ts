// IPv4 and IPv6 listen URLs can share a port. Each member has a network namespace with only a loopback interface.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { startMember } from "../tools/member.ts";
import { toolPath } from "../tools/toolchain.ts";

const ports = { client: 2379, peer: 2380, metrics: 2381, "client-http": 2382 };
const prefix = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"];

for (const hosts of [["0.0.0.0", "[::]"], ["[::]", "0.0.0.0"], ["127.0.0.1", "[::]"], ["0.0.0.0"], ["[::]"]])
  test(`every listener on ${hosts.join(" and ")} serves both IPv4 and IPv6`, async (t) => {
    const flags = Object.entries(ports).map(
      ([name, port]) => `--listen-${name}-urls=${hosts.map((host) => `http://${host}:${port}`)}`,
    );
    const { pid } = await startMember(t, { kind: "etcdlike", ports, flags, prefix });
    const inside = (...command: string[]): string =>
      execFileSync("nsenter", [`--target=${pid}`, "--net", ...command], { encoding: "utf8" });
    const etcdctl = await toolPath("etcdctl");
    for (const host of ["127.0.0.1", "[::1]"]) {
      for (const path of [
        `${ports.peer}/version`,
        `${ports["client-http"]}/version`,
        `${ports.metrics}/livez`,
      ])
        assert.match(inside("curl", "-sSfg", "--noproxy", "*", `http://${host}:${path}`), /etcdserver|^ok/);
      assert.equal(
        inside(etcdctl, `--endpoints=http://${host}:${ports.client}`, "put", "key", "value"),
        "OK\n",
      );
    }
  });
