// Sends requests to the JSON API of Google Cloud Storage, and classifies its errors.

import { type Failure, ServiceError } from "../rest/bucket.ts";
import {
  fieldsOf,
  type Headers,
  HttpClient,
  headerOf,
  type Request,
  type Response,
  type SendOptions,
} from "../rest/http-client.ts";
import type { TokenSource } from "../rest/token-cache.ts";
import { tokenSourceOf } from "./credentials.ts";

export interface Call extends SendOptions {
  readonly method: Request["method"];
  /** The path and the query, relative to the endpoint. */
  readonly path: string;
  readonly headers?: Headers;
  readonly body?: Uint8Array;
  /** A status beyond 2xx that is no error. */
  readonly alsoAccepts?: number;
}

/** The fields of an object resource that a store uses. */
export interface ObjectResource {
  readonly name: string;
  readonly size?: string;
  readonly generation?: string;
  /** When this generation was written. `updated` also changes with the storage class. */
  readonly timeCreated?: string;
  readonly metadata?: Readonly<Record<string, string>>;
}

/** The service's reasons that say more than their status. Status 412 can also come from a policy, and 403 from billing. */
const failures: ReadonlyMap<string, Failure> = new Map([
  ["conditionNotMet", "exists"],
  ["forbidden", "forbidden"],
  ["insufficientPermissions", "forbidden"],
]);

export class GcsApi {
  readonly #http = new HttpClient();
  readonly #server: URL;
  /** Undefined for an http:// endpoint, which is an emulator: a token must not travel in plain text. */
  readonly #tokenOf: TokenSource | undefined;

  constructor(endpoint = "https://storage.googleapis.com") {
    this.#server = new URL(endpoint);
    this.#tokenOf = this.#server.protocol === "https:" ? tokenSourceOf(process.env) : undefined;
  }

  /** Rejects with a ServiceError unless the request has succeeded. */
  async send({ method, path, headers, body, alsoAccepts, ...options }: Call): Promise<Response> {
    const server = this.#server;
    const response = await this.#http.send(async () => {
      const token = await this.#tokenOf?.();
      const all = { ...headers, ...(token && { authorization: `Bearer ${token}` }) };
      return { method, server, path: server.pathname.replace(/\/+$/, "") + path, headers: all, body };
    }, options);
    if (response.status >= 300 && response.status !== alsoAccepts) throw this.#errorOf(response, options);
    // Otherwise the page of a gateway or a filter would pass for a file's content, or for its removal.
    const isPage = options.isStreamed
      ? headerOf(response, "x-goog-generation") === undefined
      : /^\s*</.test(response.text);
    if (isPage) throw new Error(`the response of ${server.host} is not from Google Cloud Storage`);
    return response;
  }

  #errorOf(response: Response, { isStreamed }: SendOptions): ServiceError {
    const { message, errors } = Object(fieldsOf(response.text)["error"]);
    const reason: unknown = Object(errors?.[0]).reason;
    const code = typeof reason === "string" ? reason : undefined;
    // A download reports its error as one line of plain text. Longer texts are the pages of other servers.
    const line = isStreamed && /^[^<{\n]*$/.test(response.text.trim()) ? response.text.trim() : undefined;
    let text = typeof message === "string" ? message : line;
    if (response.status === 401 && this.#tokenOf === undefined)
      text = "an http:// endpoint gets no credentials";
    const failure = failures.get(code ?? "") ?? failureOfText(text ?? "");
    // An emulator says only this, and so does a web server.
    const mayBeMissing = response.status === 404 && /^not found$/i.test(text ?? "");
    return new ServiceError(response, { code, text, failure, mayBeMissing });
  }
}

/** A missing object and a missing bucket have the same reason, and the error of a download has none. */
function failureOfText(text: string): Failure | undefined {
  if (/^no such object/i.test(text)) return "missing";
  return /does not have storage\.\w+\.\w+ access/.test(text) ? "forbidden" : undefined;
}

/** Throws unless the response is an object resource, so that a web page does not pass for a stored file. */
export function resourceOf({ text }: Response): ObjectResource {
  const fields = fieldsOf(text);
  if (typeof fields["name"] !== "string") throw new Error("the response is not from Google Cloud Storage");
  return fields as unknown as ObjectResource;
}
