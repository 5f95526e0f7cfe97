// Fetches a member's metrics, for values that etcd's API lacks, or an archiver's status page.

const timeoutMs = 3_000;
/** The maximum response size, many times that of a member's metrics page. */
const bodyBytesMax = 4 << 20;

/** `address` is ADDRESS:PORT. Resolves to undefined when the request fails or the body is too large. */
export async function fetchPage(address: string, path: string): Promise<string | undefined> {
  try {
    const signal = AbortSignal.timeout(timeoutMs);
    const response = await fetch(`http://${address}${path}`, { signal, redirect: "error" });
    const pieces: Uint8Array[] = [];
    let bytes = 0;
    for await (const piece of response.body ?? []) {
      bytes += piece.length;
      if (bytes > bodyBytesMax) return undefined;
      pieces.push(piece);
    }
    return response.ok ? Buffer.concat(pieces).toString() : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the value of the time series that the pattern `name` matches; undefined unless it is a whole number. */
export function metricValueOf(metrics: string, name: string): number | undefined {
  const digits = new RegExp(`^${name} (-?[0-9]+)$`, "m").exec(metrics)?.[1];
  const value = Number(digits);
  return Number.isSafeInteger(value) ? value : undefined;
}
