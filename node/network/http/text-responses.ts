// Plain-text responses in the format of Go's HTTP server.

import { bufferedResponse, type HttpResponse } from "../../lib/net/http-exchange.ts";
import type { TextResponse } from "./health.ts";

/** Returns a plain-text response. An empty body has no content type. */
export function textResponse({ status, body }: TextResponse, fields: readonly string[] = []): HttpResponse {
  const type = body === "" ? [] : ["content-type", "text/plain; charset=utf-8"];
  return bufferedResponse(status, [...fields, ...type], body);
}

/** Returns a response in the format of Go's `http.Error`. */
export function goError(response: TextResponse, fields: readonly string[] = []): HttpResponse {
  return textResponse(response, [...fields, "x-content-type-options", "nosniff"]);
}

export function queryOf(url: string): URLSearchParams {
  const at = url.indexOf("?");
  return new URLSearchParams(at < 0 ? "" : url.slice(at + 1));
}
