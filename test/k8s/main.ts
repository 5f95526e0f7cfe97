// The tests against a real Kubernetes API server and controller manager, with real kubectl and helm.
//
//   node test/k8s/main.ts [--release usual|newest|oldest] [--except PART]... [PART...]
//
// Runs every *.test.ts below this directory whose path contains a PART (all files if none is given) and no excepted
// PART, sequentially. Needs Go to build Kubernetes once (about 6 minutes on 2 cores). No test needs kubelets or root.

import { parseArgs } from "node:util";
import { runSuite } from "../tools/suite.ts";
import { buildFamily } from "../tools/toolchain.ts";
import { chosenRelease } from "./support/control-plane.ts";

const { values, positionals } = parseArgs({
  options: { release: { type: "string" }, except: { type: "string", multiple: true, default: [] } },
  allowPositionals: true,
});
if (values.release !== undefined) process.env["KUBERNETES_RELEASE"] = values.release;
// kubectl, helm and the servers are short-lived, and need less CPU if they collect garbage less often.
process.env["GOGC"] ??= "400";
const release = chosenRelease();
await buildFamily("kubernetes");
if (release !== "usual") await buildFamily(`kubernetes-${release}`);
await runSuite(import.meta.dirname, positionals, values.except);
