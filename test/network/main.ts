// Clients and members over a network with delay, packet loss and low bandwidth, to find problems that loopback hides.
//
//   node test/network/main.ts [--subject etcd] [PART...]
//
// Runs every *.test.ts below this directory whose path contains a PART (all files if none is given), sequentially, in a
// separate network namespace. `test/tools/network.ts` explains how to set up the links. Needs root.
// --subject etcd runs the clients against a real etcd, to validate the tests.
import { parseArgs } from "node:util";
import { subjectVariable } from "../e2e/support/mode.ts";
import { isOutside, runInside } from "../tools/network.ts";
import { pythonWithGrpc } from "../tools/python.ts";
import { runSuite } from "../tools/suite.ts";
import { toolPath } from "../tools/toolchain.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { subject: { type: "string", default: "etcdlike" } },
});
if (isOutside) {
  await Promise.all([toolPath("clientv3-values"), pythonWithGrpc()]);
  if (values.subject === "etcd") await toolPath("etcd");
  await runInside({ namespaces: ["net"] });
}
process.env[subjectVariable] = values.subject;
await runSuite(import.meta.dirname, positionals);
