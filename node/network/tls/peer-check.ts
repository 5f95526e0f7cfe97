// Verifies the other side's certificate as etcd does, and returns the reason for a rejection. The code in `go/` decides
// whether a certificate is trusted and for which hosts it is valid, by the rules of Go's crypto/x509.

import { isIP } from "node:net";
import type { TLSSocket } from "node:tls";
import { remoteAddressOf } from "../../lib/net/ip-address.ts";
import type { Alert } from "./alert.ts";
import type { Credentials } from "./credentials.ts";
import type { Certificate } from "./go/certificate.ts";
import { hostNameError, isValidFor } from "./go/host-name.ts";
import type { HostNames } from "./host-names.ts";
import { sentChainOf } from "./sent-chain.ts";
import type { TlsSettings } from "./settings.ts";

export interface ClientChecks {
  readonly credentials: Credentials;
  readonly checksClientAddress: boolean;
  readonly hostNames: HostNames;
}

export interface Rejection {
  readonly text: string;
  /** The alert to send to the client. Without one the connection is just closed, as etcd does in some cases. */
  readonly alert?: Alert;
}

/**
 * Returns the reason to reject a client's connection, or undefined to accept it. Must be called once, when the
 * handshake completes.
 */
export async function clientRejection(
  socket: TLSSocket,
  trusted: readonly Certificate[],
  { credentials, checksClientAddress, hostNames }: ClientChecks,
): Promise<Rejection | undefined> {
  if (!credentials.needsClientCert) return undefined;
  const chain = sentChainOf(socket, trusted, "clientAuth");
  if (typeof chain === "string") return { text: chain, alert: 50 };
  if (chain === undefined) return { text: "tls: client didn't provide a certificate", alert: 116 };
  const { sent, trustError } = chain;
  if (trustError !== undefined) return { text: trustError, alert: alertOfTrustError(trustError) };
  const wrongName = nameError(sent[0], credentials.settings);
  if (wrongName !== undefined) return { text: wrongName, alert: 42 };
  const text =
    (checksClientAddress ? await addressError(socket, sent[0], hostNames) : undefined) ??
    (await revocationError(sent, credentials));
  return text === undefined ? undefined : { text };
}

function alertOfTrustError(text: string): Alert {
  if (text.includes("signed by unknown authority")) return 48;
  return text.includes("has expired or is not yet valid") ? 45 : 42;
}

/** Returns the reason to reject the server of a connection that this member opened to `host`, or undefined. */
export function serverCertificateError(
  socket: TLSSocket,
  trusted: readonly Certificate[],
  { settings, host }: { readonly settings: TlsSettings; readonly host: string },
): string | undefined {
  try {
    const chain = sentChainOf(socket, trusted, "serverAuth") ?? "tls: received empty certificates message";
    if (typeof chain === "string") return chain;
    return chain.trustError ?? hostNameError(chain.sent[0], host) ?? nameError(chain.sent[0], settings);
  } catch (error) {
    // The caller is an event listener, where an exception would make the member exit.
    return `tls: failed to verify certificate: ${String(error)}`;
  }
}

/**
 * Checks a certificate against the allowed common names and host names. etcd uses the same lists and error text for the
 * members that it dials.
 */
function nameError(
  certificate: Certificate,
  { allowedCns, allowedHostnames }: Pick<TlsSettings, "allowedCns" | "allowedHostnames">,
): string | undefined {
  const isRejected =
    (allowedCns.length > 0 && !allowedCns.includes(certificate.commonName)) ||
    (allowedHostnames.length > 0 && !allowedHostnames.some((host) => isValidFor(certificate, host)));
  return isRejected ? "client certificate authentication failed" : undefined;
}

/**
 * Checks the client's IP address against its certificate. A certificate without SANs is valid for any address;
 * otherwise the address must match a SAN.
 */
async function addressError(
  socket: TLSSocket,
  certificate: Certificate,
  hostNames: HostNames,
): Promise<string | undefined> {
  const names = certificate.names.filter(({ kind }) => kind === "host").map(({ value }) => value);
  const remote = remoteAddressOf(socket) ?? "";
  const hasAddress = certificate.names.some(({ kind }) => kind === "address");
  if (!hasAddress && names.length === 0) return undefined;
  if (isIP(remote) === 0) return `address ${remote}: missing port in address`;
  if (isValidFor(certificate, remote)) return undefined;
  if (names.length === 0) return hostNameError(certificate, remote);
  const found = await hostNames.find(names, remote);
  if (found === "yes") return undefined;
  const late = found === "late" ? " (its names were not looked up in time)" : "";
  return `tls: ${JSON.stringify(remote)} does not match any of DNSNames ${JSON.stringify(names)}${late}`;
}

/**
 * Returns an error if any certificate that was sent is revoked. As in etcd, only the serial numbers are compared,
 * regardless of who issued the certificate or the CRL.
 */
async function revocationError(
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
