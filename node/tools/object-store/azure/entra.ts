// Gets access tokens from Microsoft Entra ID with Microsoft's library MSAL, which is loaded only for this.

import {
  type AuthenticationResult,
  ConfidentialClientApplication,
  type INetworkModule,
  ManagedIdentityApplication,
  type NetworkRequestOptions,
} from "@azure/msal-node";
import type { Environment } from "../../../common/cli/flags.ts";
import { utf8 } from "../../../lib/bytes.ts";
import { CredentialsError } from "../rest/bucket.ts";
import { readCredentialsFile } from "../rest/credentials-file.ts";
import { fieldsOf, HttpClient, type SendOptions } from "../rest/http-client.ts";
import type { Token } from "../rest/token-cache.ts";

const publicAuthority = "https://login.microsoftonline.com";

/** MSAL keeps using the network of the process's first ManagedIdentityApplication. */
let metadataNetwork: Network | undefined;

/** Authenticates with a client secret, or else with the ServiceAccount token that workload identity has mounted. */
export async function applicationToken(resource: string, environment: Environment): Promise<Token> {
  const clientId = required(environment, "AZURE_CLIENT_ID");
  const tenant = required(environment, "AZURE_TENANT_ID");
  const host = environment["AZURE_AUTHORITY_HOST"]?.trim().replace(/\/+$/, "") || publicAuthority;
  if (!host.startsWith("https://") || !URL.canParse(host))
    throw new CredentialsError(
      `invalid AZURE_AUTHORITY_HOST "${host}": expected a URL that begins with https://`,
    );
  const clientSecret = environment["AZURE_CLIENT_SECRET"]?.trim();
  const proof = clientSecret ? { clientSecret } : { clientAssertion: federatedToken(environment) };
  const network = new Network(new HttpClient({ isOneShot: true }));
  const application = new ConfidentialClientApplication({
    // Without knownAuthorities, MSAL would ask the public cloud whether it knows the host.
    auth: {
      clientId,
      authority: `${host}/${tenant}`,
      knownAuthorities: [new URL(host).host],
      ...proof,
    },
    system: { networkClient: network },
  });
  return network.tokenOf(application.acquireTokenByClientCredential({ scopes: [`${resource}.default`] }));
}

/** Asks the machine's metadata server. AZURE_CLIENT_ID selects a user-assigned identity. */
export function managedIdentityToken(resource: string, environment: Environment): Promise<Token> {
  const userAssignedClientId = environment["AZURE_CLIENT_ID"]?.trim();
  // MSAL repeats the request as the metadata server asks, which includes statuses 404 and 410.
  metadataNetwork ??= new Network(new HttpClient({ isDirect: true }), { retriesStatuses: false });
  const network = metadataNetwork;
  const application = new ManagedIdentityApplication({
    ...(userAssignedClientId && { managedIdentityIdParams: { userAssignedClientId } }),
    system: { networkClient: network },
  });
  return network.tokenOf(application.acquireToken({ resource, forceRefresh: true }));
}

function required(environment: Environment, name: string): string {
  const value = environment[name]?.trim();
  if (!value) throw new CredentialsError(`${name} is not set, and Microsoft Entra ID needs it`);
  return value;
}

/** The file is read for each request, because the kubelet rotates the token. */
function federatedToken(environment: Environment): string {
  const variable = "AZURE_FEDERATED_TOKEN_FILE";
  return readCredentialsFile(required(environment, variable), variable);
}

/** Sends MSAL's requests with our proxy, CAs and retries, and remembers the outcome, which MSAL's errors leave out. */
class Network implements INetworkModule {
  readonly #http: HttpClient;
  readonly #options: SendOptions;
  #status: number | undefined;
  #error: Error | undefined;

  constructor(http: HttpClient, options: SendOptions = {}) {
    this.#http = http;
    this.#options = options;
  }

  sendGetRequestAsync<T>(url: string, options?: NetworkRequestOptions) {
    return this.#send<T>("GET", url, options);
  }

  sendPostRequestAsync<T>(url: string, options?: NetworkRequestOptions) {
    return this.#send<T>("POST", url, options);
  }

  /** Rejects with CredentialsError if the request was rejected, and with an Error if a later one may succeed. */
  async tokenOf(request: Promise<AuthenticationResult | null>): Promise<Token> {
    const result = await request.catch((error: Error) => {
      const text = this.#failureText((this.#error ?? error).message.split(/\s*Trace ID/)[0]);
      throw [400, 401, 403].includes(this.#status ?? 0) ? new CredentialsError(text) : new Error(text);
    });
    if (!result?.accessToken) throw new Error(this.#failureText("the response has no access_token"));
    return { value: result.accessToken, expiresMs: result.expiresOn?.getTime() ?? 0 };
  }

  #failureText(reason: string | undefined): string {
    return `Microsoft Entra ID gave no token: ${reason}${this.#status === undefined ? "" : ` (HTTP ${this.#status})`}`;
  }

  async #send<T>(method: "GET" | "POST", url: string, { headers = {}, body }: NetworkRequestOptions = {}) {
    this.#status = undefined;
    this.#error = undefined;
    const server = new URL(url);
    const path = server.pathname + server.search;
    const request = { method, server, path, headers, body: body ? utf8(body) : undefined };
    const response = await this.#http
      .send(() => request, this.#options)
      .catch((error: Error) => {
        this.#error = error;
        throw error;
      });
    this.#status = response.status;
    const responseHeaders = response.headers as Record<string, string>;
    return { status: response.status, headers: responseHeaders, body: fieldsOf(response.text) as T };
  }
}
