// How a member is reached.
import { must } from "../lib/assert.ts";
import type { Endpoint } from "../member/port.ts";
import { clientPort, hostOf, metricsPort } from "../model/names.ts";
import type { Observation } from "../model/observation.ts";

export function endpointOf(
  { cluster, pods, access, logins }: Pick<Observation, "cluster" | "pods" | "access" | "logins">,
  name: string,
): Endpoint {
  const pod = pods.find((one) => one.name === name);
  const address = must(pod?.address, "a member that is called has an address", { name });
  const host = address.includes(":") ? `[${address}]` : address;
  return {
    address: `${host}:${clientPort}`,
    metricsAddress: `${host}:${metricsPort}`,
    run: `${pod?.uid}/${pod?.restarts}`,
    ...(access === undefined || pod?.isPlaintext === true
      ? {}
      : { tls: { ...access, serverName: hostOf(cluster, name) } }),
    ...(logins.length === 0 ? {} : { logins }),
  };
}
