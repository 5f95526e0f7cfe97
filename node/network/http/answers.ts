// Answers of plain text, in the forms that Go's servers give them.

import { type HttpResponse, wholeResponse } from "../../lib/net/http-exchange.ts";
import type { TextResponse } from "./health.ts";

/** Returns an answer of plain text. An empty one has no content type. */
export function textResponse({ status, body }: TextResponse, fields: readonly string[] = []): HttpResponse {
  const type = body === "" ? [] : ["content-type", "text/plain; charset=utf-8"];
  return wholeResponse(status, [...fields, ...type], body);
}

/** Returns an answer in the form of Go's `http.Error`. */
export function goError(response: TextResponse, fields: readonly string[] = []): HttpResponse {
  return textResponse(response, [...fields, "x-content-type-options", "nosniff"]);
}

export function queryOf(url: string): URLSearchParams {
  const at = url.indexOf("?");
  return new URLSearchParams(at < 0 ? "" : url.slice(at + 1));
}
