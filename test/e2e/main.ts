// The end-to-end tests: real processes, real clients, real files.
//
//   node test/e2e/main.ts [--full] [--subject etcd] [--concurrency N] [--except PART]... [PART...]
//
// Runs every *.test.ts below this directory whose path contains a PART (all files if none is given) and no excepted
// PART. The files spend much of their time waiting for elections and timeouts, so two run at a time.
// --full runs the long variants. --subject etcd runs the client tests against a real etcd, to validate the tests.
import { parseArgs } from "node:util";
import { modeVariable } from "../../node/lib/testing/mode.ts";
import { runSuite } from "../tools/suite.ts";
import { subjectVariable } from "./support/mode.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    full: { type: "boolean", default: false },
    subject: { type: "string", default: "etcdlike" },
    concurrency: { type: "string", default: "2" },
    except: { type: "string", multiple: true, default: [] },
  },
});
if (values.full) process.env[modeVariable] = "full";
process.env[subjectVariable] = values.subject;
// A test that forgets its credentials must not make the AWS SDK ask the metadata service of the host.
process.env["AWS_EC2_METADATA_DISABLED"] = "true";
// Deleting 900,000 keys takes most of the request timeout, and exceeds it when another file takes the CPU.
const alone = process.env[modeVariable] === "full" ? ["defragment.test.ts"] : [];
await runSuite(import.meta.dirname, positionals, values.except, Number(values.concurrency), alone);
