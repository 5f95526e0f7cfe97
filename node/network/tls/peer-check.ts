// Checks the certificate of the other side as etcd does, and says why a connection is refused. The code in `go/`
// decides whether a certificate is trusted and for which hosts it is valid, by the rules of Go's crypto/x509.

import { isIP } from "node:net";
import type { TLSSocket } from "node:tls";
import { remoteAddressOf } from "../../lib/net/ip-address.ts";
import type { Alert } from "./alert.ts";
import type { Credentials } from "./credentials.ts";
import type { Certificate } from "./go/certificate.ts";
import { hostNameRefusal, isGoodFor } from "./go/host-name.ts";
import type { HostNames } from "./host-names.ts";
import { sentChainOf } from "./sent-chain.ts";
import type { TlsSettings } from "./settings.ts";

export interface ClientChecks {
  readonly credentials: Credentials;
  readonly checksClientAddress: boolean;
  readonly hostNames: HostNames;
}

export interface Refusal {
  readonly text: string;
  /** The alert that the client gets. Without one it is only cut off, as etcd does in some cases. */
  readonly alert?: Alert;
}

/**
 * Returns why a client's connection is refused, or undefined when it is accepted. It must be called once, when the
 * handshake ends.
 */
export async function clientRefusal(
  socket: TLSSocket,
  trusted: readonly Certificate[],
  { credentials, checksClientAddress, hostNames }: ClientChecks,
): Promise<Refusal | undefined> {
  if (!credentials.asksForCertificate) return undefined;
  const chain = sentChainOf(socket, trusted, "clientAuth");
  if (typeof chain === "string") return { text: chain, alert: 50 };
  if (chain === undefined) return { text: "tls: client didn't provide a certificate", alert: 116 };
  const { sent, distrust } = chain;
  if (distrust !== undefined) return { text: distrust, alert: alertOfDistrust(distrust) };
  const wrongName = nameRefusal(sent[0], credentials.settings);
  if (wrongName !== undefined) return { text: wrongName, alert: 42 };
  const text =
    (checksClientAddress ? await addressRefusal(socket, sent[0], hostNames) : undefined) ??
    (await revocation(sent, credentials));
  return text === undefined ? undefined : { text };
}

function alertOfDistrust(text: string): Alert {
  if (text.includes("signed by unknown authority")) return 48;
  return text.includes("has expired or is not yet valid") ? 45 : 42;
}

/** Returns the same for a connection that this member opened to the name or address `host`. */
export function serverRefusal(
  socket: TLSSocket,
  trusted: readonly Certificate[],
  { settings, host }: { readonly settings: TlsSettings; readonly host: string },
): string | undefined {
  try {
    const chain = sentChainOf(socket, trusted, "serverAuth") ?? "tls: received empty certificates message";
    if (typeof chain === "string") return chain;
    return chain.distrust ?? hostNameRefusal(chain.sent[0], host) ?? nameRefusal(chain.sent[0], settings);
  } catch (error) {
    // The caller is an event listener, where an exception would make the member exit.
    return `tls: failed to verify certificate: ${String(error)}`;
  }
}

/**
 * Checks a certificate against the lists of allowed names. etcd uses the same lists and the same text for members that
 * it connects to.
 */
function nameRefusal(
  certificate: Certificate,
  { allowedCns, allowedHostnames }: Pick<TlsSettings, "allowedCns" | "allowedHostnames">,
): string | undefined {
  const isRefused =
    (allowedCns.length > 0 && !allowedCns.includes(certificate.commonName)) ||
    (allowedHostnames.length > 0 && !allowedHostnames.some((host) => isGoodFor(certificate, host)));
  return isRefused ? "client certificate authentication failed" : undefined;
}

/**
 * Checks the client's address against its certificate. A certificate without names is valid for any address, and one
 * with names only for theirs.
 */
async function addressRefusal(
  socket: TLSSocket,
  certificate: Certificate,
  hostNames: HostNames,
): Promise<string | undefined> {
  const names = certificate.names.filter(({ kind }) => kind === "host").map(({ value }) => value);
  const remote = remoteAddressOf(socket) ?? "";
  const hasAddress = certificate.names.some(({ kind }) => kind === "address");
  if (!hasAddress && names.length === 0) return undefined;
  if (isIP(remote) === 0) return `address ${remote}: missing port in address`;
  if (isGoodFor(certificate, remote)) return undefined;
  if (names.length === 0) return hostNameRefusal(certificate, remote);
  const found = await hostNames.find(names, remote);
  if (found === "yes") return undefined;
  const late = found === "late" ? " (its names were not looked up in time)" : "";
  return `tls: ${JSON.stringify(remote)} does not match any of DNSNames ${JSON.stringify(names)}${late}`;
}

/**
 * Refuses when a certificate that was sent is revoked. As in etcd, only the serial numbers are compared, whoever issued
 * the certificate and whoever revoked it.
 */
async function revocation(
  sent: readonly Certificate[],
  credentials: Credentials,
): Promise<string | undefined> {
  const { crlFile } = credentials.settings;
  if (crlFile === "") return undefined;
  const revoked = await credentials.revoked();
  if (!revoked.ok) return `the list of revoked certificates ${crlFile} cannot be read`;
  const found = sent.find(({ serial }) => revoked.serials.has(serial));
  return found === undefined ? undefined : `transport: certificate serial ${found.serial} revoked`;
}
