// The behavior that grpc-js clients rely on, over a link with latency.
import { test } from "node:test";
import { subject } from "../e2e/support/mode.ts";
import { grpcJsChecks } from "../h2/grpc-js-checks.ts";
import { start } from "../tools/member.ts";
import { Network } from "../tools/network.ts";

test("the grpc-js checks pass with a round-trip time of 20 ms", async (t) => {
  const network = new Network();
  const host = await network.addLink({ roundTripMs: 20 });
  const member = await start({ kind: subject, host: host.address, prefix: host.prefix });
  t.after(async () => {
    await member.stop();
    network.stop();
  });
  for (const [name, check] of Object.entries(grpcJsChecks)) {
    await t.test(`grpc-js: ${name}`, () => check(member.endpoint));
  }
});
