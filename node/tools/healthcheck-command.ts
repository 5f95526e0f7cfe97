// The command `etcdlike healthcheck`, for a container's health check. It finds the member by that member's own settings.

import { readFileSync } from "node:fs";
import { firstResponding, type MemberClient, RequestError } from "../common/etcd-client/member-client.ts";
import { readRootPassword, withBitnamiDefaults } from "../config/bitnami.ts";
import { readChosenSettings } from "../config/command-line.ts";
import { reader } from "../config/flag-reader.ts";
import type { EndpointUrl } from "../config/values.ts";
import { utf8 } from "../lib/bytes.ts";
import { codecs } from "../wire/codecs.ts";
import { AlarmType } from "../wire/rpc.ts";
import { services } from "../wire/services.ts";
import { type Command, printed } from "./command.ts";
import { connectionFlags, loginOf } from "./connection.ts";

const tlsFlags = ["trusted-ca-file", "cert-file", "key-file"] as const;

export const healthcheck: Command = {
  synopsis: "[flags]",
  summary: "Exits with 0 if the member that the ETCD_* variables describe has a quorum and no alarm.",
  details: [
    "It asks the advertised client URLs (default: http://127.0.0.1:2379) in turn, with the member's own certificate and trusted CA.",
    "It reads these from ETCD_CONFIG_FILE if that is set. Without a CA, it does not verify the member's certificate.",
    "It authenticates as root if ETCD_ROOT_PASSWORD or ETCD_ROOT_PASSWORD_FILE is set, and otherwise as --user.",
  ].join("\n"),
  wordCount: [0, 0],
  flags: Object.fromEntries(
    Object.entries(connectionFlags).filter(([name]) =>
      ["user", "password", "command-timeout"].includes(name),
    ),
  ),
  async run({ given, environment }) {
    const read = reader(withBitnamiDefaults(readChosenSettings(environment, readFileSync)));
    const endpoints = read<EndpointUrl[]>("advertise-client-urls").map(({ text }) => text);
    const [caFile, certFile, keyFile] = tlsFlags.map((name) => read<string>(name) || undefined);
    // Nothing can verify the certificate of a member with --auto-tls.
    const tls = { caFile, certFile, keyFile, flags: tlsFlags, skipsVerification: caFile === undefined };
    const password = readRootPassword(environment, readFileSync);
    const login = password === undefined ? loginOf(given) : { name: "root", password };
    const timeoutMs = given.durationMs("command-timeout", "1ms", "24h");
    const { client } = await firstResponding({ endpoints, access: { tls, login, timeoutMs } }, checkHealth);
    client.close();
    return printed(`${client.endpoint} is healthy\n`);
  },
};

async function checkHealth(client: MemberClient): Promise<void> {
  const request = codecs.RangeRequest.create({ key: utf8("health") });
  await client.call(services.kv.range, request).catch((error: unknown) => {
    // The member checks permissions only after it has reached a quorum.
    if (!(error instanceof RequestError && error.status === "PERMISSION_DENIED")) throw error;
  });
  const { alarms } = await client.call(services.maintenance.alarm, codecs.AlarmRequest.create({}));
  const names = new Set(alarms.map(({ alarm }) => (alarm === AlarmType.NOSPACE ? "NOSPACE" : "CORRUPT")));
  if (names.size > 0)
    throw new Error(`${client.endpoint} is unhealthy: active alarms: ${[...names].join(", ")}`);
}
