// Sends API requests to the console's server, with the token from the URL, from an earlier visit, or from a login.

import type { CallName, Line, RequestOf, ResultOf, Unauthorized } from "../calls.ts";

const tokenStorageKey = "etcdlike-token";
let token = new URLSearchParams(location.search).get("token") ?? localStorage.getItem(tokenStorageKey) ?? "";
let onUnauthorized: (reason: Unauthorized) => void = () => {};

export interface CallOptions<Result> {
  readonly stop?: AbortSignal;
  readonly onProgress?: (text: string, partial: Result | undefined) => void;
}

export function setUnauthorizedHandler(listener: typeof onUnauthorized): void {
  onUnauthorized = listener;
}

/** Rejects with an Error whose message is meant for the user. */
export function call<Name extends CallName>(
  name: Name,
  request: RequestOf<Name>,
  options: CallOptions<ResultOf<Name>> = {},
): Promise<ResultOf<Name>> {
  return post(name, request, options);
}

export async function logIn(name: string, password: string): Promise<void> {
  token = await post<string>("login", { name, password }, {});
}

export async function logOut(): Promise<void> {
  localStorage.removeItem(tokenStorageKey);
  await post("logout", {}, {});
}

/** Stores the token once the server has accepted it, so that links without a token open in this browser. */
export function rememberToken(): void {
  localStorage.setItem(tokenStorageKey, token);
}

async function post<Result>(
  name: string,
  request: object,
  { stop, onProgress }: CallOptions<Result>,
): Promise<Result> {
  const throwOffline = (): never => {
    throw new Error("The console's server does not respond. Check that it is still running.");
  };
  const response = await fetch(`api/${name}`, {
    method: "POST",
    headers: { "content-type": "application/json", authorization: `Bearer ${encodeURIComponent(token)}` },
    body: JSON.stringify(request),
    signal: stop ?? null,
  }).catch(throwOffline);
  if (!response.ok || response.body === null) {
    const body: Unauthorized = await response.json().catch(throwOffline);
    if (response.status === 401) onUnauthorized(body);
    throw new Error(body.error);
  }
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ""; ;) {
    const { done, value = "\n" } = await reader.read().catch(throwOffline);
    const texts = value.split("\n");
    texts[0] = rest + texts[0];
    rest = texts.pop() ?? "";
    for (const text of texts.filter(Boolean)) {
      const line: Line<Result> = JSON.parse(text);
      if ("error" in line) throw new Error(line.error);
      if ("result" in line) return line.result;
      onProgress?.(line.progress, line.partial);
    }
    if (done) return throwOffline();
  }
}
