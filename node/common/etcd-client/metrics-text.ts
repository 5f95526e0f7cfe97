// Reads /metrics at a member's client URL.

import type { IncomingMessage } from "node:http";
import { contextOf, type MemberTls } from "./channel.ts";

const textBytesMax = 16 << 20;

/** Resolves to Prometheus' text format. Rejects with an Error if the member does not serve its metrics there. */
export async function metricsTextOf(
  endpoint: string,
  tls: MemberTls | undefined,
  timeoutMs: number,
): Promise<string> {
  const isSecure = endpoint.startsWith("https:");
  const { get } = isSecure ? process.getBuiltinModule("node:https") : process.getBuiltinModule("node:http");
  const secure = isSecure
    ? { secureContext: contextOf(tls), rejectUnauthorized: tls?.skipsVerification !== true }
    : {};
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    get(
      `${endpoint}/metrics`,
      { ...secure, agent: false, signal: AbortSignal.timeout(timeoutMs) },
      resolve,
    ).on("error", (cause: NodeJS.ErrnoException) => {
      // A port that serves only gRPC responds with an HTTP/2 frame.
      const isParseError = cause.code?.startsWith("HPE_") === true;
      reject(isParseError ? new Error("the port does not serve HTTP/1", { cause }) : cause);
    });
  });
  let text = "";
  for await (const chunk of response.setEncoding("utf8")) {
    text += chunk;
    if (text.length > textBytesMax) throw new Error(`the metrics are larger than ${textBytesMax} bytes`);
  }
  if (response.statusCode !== 200) throw new Error(`the status is ${response.statusCode}`);
  return text;
}
