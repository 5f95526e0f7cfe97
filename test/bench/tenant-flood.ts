// The flooding tenant of tenants.ts, as a child process. It writes as fast as it can, and never backs off.
import { readFile } from "node:fs/promises";
import { setImmediate } from "node:timers/promises";
import { credentials } from "@grpc/grpc-js";
import { TestClient } from "../conformance/client.ts";
import type { ControlPlane } from "../k8s/support/control-plane.ts";
import type { ClusterTls } from "../tools/cluster.ts";
import { ApiClient } from "./api-client.ts";

/** Events through a kube-apiserver, or puts through all members. */
export type Flood =
  | { readonly plane: ControlPlane }
  | {
      readonly endpoints: readonly string[];
      readonly files: ClusterTls["files"];
      readonly prefix: string;
    };

/** The parent sends the mode. The child responds with its totals when the former mode has ended. */
export type Mode = "calm" | "control" | "flood";

export interface FloodResult {
  accepted: number;
  /** The counts by error text, without its numbers. */
  readonly rejected: Record<string, number>;
}

const inFlight = 64;
const text = "v".repeat(2_000);

export async function clientOf(endpoint: string, files: ClusterTls["files"]): Promise<TestClient> {
  const [ca, key, cert] = await Promise.all(
    [files.caFile, files.keyFile, files.certFile].map((file) => readFile(file)),
  );
  return new TestClient(endpoint, undefined, credentials.createSsl(ca, key, cert));
}

/** Returns a function that makes the nth write, and resolves to its error, if any. */
async function writerOf(flood: Flood): Promise<(n: number) => Promise<string | undefined>> {
  if ("plane" in flood) {
    const client = new ApiClient(flood.plane);
    const involvedObject = { kind: "Pod", namespace: "default", name: "pod" };
    return (n) =>
      client
        .call("POST", "/api/v1/namespaces/default/events", {
          metadata: { name: `e${n}` },
          involvedObject,
          message: text,
        })
        .then(() => undefined, String);
  }
  const clients = await Promise.all(flood.endpoints.map((endpoint) => clientOf(endpoint, flood.files)));
  return async (n) => {
    const outcome = await (clients[n % clients.length] as TestClient).call("Put", {
      key: flood.prefix + n,
      value: text,
    });
    return outcome.ok ? undefined : outcome.text;
  };
}

if (import.meta.filename === process.argv[1]) {
  const write = await writerOf(JSON.parse(process.argv[2] ?? "") as Flood);
  const result: FloodResult = { accepted: 0, rejected: {} };
  let [next, mode] = [0, "calm" as Mode];
  const flood = async () => {
    while (mode === "flood") {
      const error = (await write(next++))?.replace(/\d+/g, "N");
      if (error === undefined) result.accepted++;
      else result.rejected[error] = (result.rejected[error] ?? 0) + 1;
    }
  };
  const spin = async () => {
    while (mode === "control") await setImmediate();
  };
  let running: Promise<unknown> | undefined;
  process.on("message", async (wanted: Mode) => {
    if (wanted !== mode) {
      mode = wanted;
      await running;
      running = Promise.all([spin(), ...Array.from({ length: inFlight }, flood)]);
    }
    process.send?.(result);
  });
  process.send?.(result);
}
