// Redirects requests for a path with empty or dotted parts to the same path without them, as Go's servers do.

import { posix } from "node:path";
import { Readable } from "node:stream";
import type { HttpRequest, HttpResponse } from "../../lib/net/http-exchange.ts";

type Asked = Pick<HttpRequest, "method" | "path">;

/** Returns the redirect, or undefined when the path is clean. */
export function redirectOf({ method, path }: Asked): HttpResponse | undefined {
  // A whole URL or "*" is not a path.
  if (!path.startsWith("/")) return undefined;
  const whole = pathOf(path);
  const clean = posix.normalize(whole);
  return clean === whole ? undefined : redirectTo({ method, path }, clean);
}

/** Returns a redirect to `path`, which is written as in a request. The query of the request is kept. */
export function redirectTo(asked: Asked, path: string): HttpResponse {
  const location = escaped(path) + asked.path.slice(pathOf(asked.path).length);
  const isRead = asked.method === "GET" || asked.method === "HEAD";
  const text = asked.method === "GET" ? `<a href="${htmlSafe(location)}">Temporary Redirect</a>.\n\n` : "";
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

/** Returns undefined when the path cannot be decoded. */
export function decoded(path: string): string | undefined {
  try {
    return decodeURIComponent(path);
  } catch {
    return undefined;
  }
}

/**
 * Escapes a path for the location field. Like Go, it takes an escaped path for an unescaped one, so a percent sign
 * becomes %25.
 */
function escaped(path: string): string {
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
