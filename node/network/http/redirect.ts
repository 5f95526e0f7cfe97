// Redirects a path with empty, "." or ".." segments to its cleaned form, as Go's HTTP server does.

import { posix } from "node:path";
import { Readable } from "node:stream";
import type { HttpRequest, HttpResponse } from "../../lib/net/http-exchange.ts";

type RequestLine = Pick<HttpRequest, "method" | "path">;

/** Returns the redirect, or undefined when the path is clean. */
export function redirectOf({ method, path }: RequestLine): HttpResponse | undefined {
  // An absolute URL or "*" is not a path.
  if (!path.startsWith("/")) return undefined;
  const whole = pathOf(path);
  const clean = posix.normalize(whole);
  return clean === whole ? undefined : redirectTo({ method, path }, clean);
}

/** Returns a redirect to `path`, which is still percent-encoded as in the request line. The query is kept. */
export function redirectTo(request: RequestLine, path: string): HttpResponse {
  const location = escapePath(path) + request.path.slice(pathOf(request.path).length);
  const isRead = request.method === "GET" || request.method === "HEAD";
  const text = request.method === "GET" ? `<a href="${htmlSafe(location)}">Temporary Redirect</a>.\n\n` : "";
  const type = isRead ? ["content-type", "text/html; charset=utf-8"] : [];
  const length = isRead && text === "" ? [] : ["content-length", String(text.length)];
  return {
    status: 307,
    fields: ["location", location, ...type, ...length],
    body: Readable.from(text === "" ? [] : [Buffer.from(text)]),
  };
}

/** Returns the path of a URL without the query. */
export function pathOf(url: string): string {
  return url.split(/[?#]/, 1)[0] as string;
}

/** Percent-decodes a path. Returns undefined if its encoding is invalid. */
export function decodePath(path: string): string | undefined {
  try {
    return decodeURIComponent(path);
  } catch {
    return undefined;
  }
}

/**
 * Escapes a path for the Location header. Like Go, it escapes an already escaped path again, so a percent sign becomes
 * %25.
 */
function escapePath(path: string): string {
  return path.replaceAll(
    /[^\w\-.~$&+,/:;=@]/g,
    (char) => `%${char.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`,
  );
}

function htmlSafe(text: string): string {
  return text
    .replaceAll("&", "&amp;")
    .replaceAll("<", "&lt;")
    .replaceAll(">", "&gt;")
    .replaceAll(`"`, "&#34;")
    .replaceAll("'", "&#39;");
}
