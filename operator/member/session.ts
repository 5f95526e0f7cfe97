// Signs the operator in at a member, and keeps the token as long as the member accepts it.
import { Metadata } from "@grpc/grpc-js";
import type { Login } from "../model/observation.ts";
import { MemberError } from "./port.ts";

export const notEnabled = "etcdserver: authentication is not enabled";
const wrongLogin = "etcdserver: authentication failed, invalid user ID or password";
/** With these texts a member refuses a call before it looks at what is asked for. */
const signedOutTexts: readonly string[] = [
  "etcdserver: user name is empty",
  "etcdserver: invalid auth token",
  "etcdserver: revision of auth store is old",
];
/** Without a token, a member takes the common name of the client certificate for the user, and may reject that one. */
const wrongCertificateTexts: readonly string[] = [
  "etcdserver: user name not found",
  "etcdserver: permission denied",
];

export interface SignedIn {
  readonly user: string;
  readonly token: string;
}

export class Session {
  #kept: Metadata | undefined;
  #user: string | undefined;

  /** The user whose token is kept; undefined while none is needed. */
  get user(): string | undefined {
    return this.#user;
  }

  get token(): string | undefined {
    return this.#kept?.get("token")[0]?.toString();
  }

  /** The next call signs in again. */
  signOut(): void {
    this.#kept = undefined;
    this.#user = undefined;
  }

  /**
   * Calls `ask` with a token. When the member does not accept the token, it signs in again and calls `ask` once more.
   * `authenticate` rejects with a MemberError.
   */
  async call<T>(ask: (metadata: Metadata) => Promise<T>, authenticate: () => Promise<SignedIn>): Promise<T> {
    if (this.#kept !== undefined) {
      const needsLogin = this.#user === undefined ? needsToken : isSignedOut;
      try {
        return await ask(this.#kept);
      } catch (error) {
        if (!needsLogin(error)) throw error;
      }
    }
    this.signOut();
    try {
      this.#kept = await this.#signIn(authenticate);
    } catch (refusal) {
      // Without a quorum nobody can sign in, but a client certificate may be enough for what is asked.
      return ask(new Metadata()).catch((error: unknown) => {
        throw needsToken(error) ? refusal : error;
      });
    }
    return ask(this.#kept);
  }

  /** Resolves to no token while authentication is not enabled. */
  async #signIn(authenticate: () => Promise<SignedIn>): Promise<Metadata> {
    const metadata = new Metadata();
    try {
      const { user, token } = await authenticate();
      metadata.set("token", token);
      this.#user = user;
    } catch (error) {
      if (!(error instanceof MemberError && error.text === notEnabled)) throw error;
    }
    return metadata;
  }
}

/** Whether a member knows no user of this name and password. */
export function isRefusedLogin(error: unknown): boolean {
  return error instanceof MemberError && error.text === wrongLogin;
}

/** Whether a member refuses a call because the caller is not signed in. */
function isSignedOut(error: unknown): boolean {
  return error instanceof MemberError && signedOutTexts.includes(error.text);
}

/** Whether a call that had no token may succeed with one. */
export function needsToken(error: unknown): boolean {
  return isSignedOut(error) || (error instanceof MemberError && wrongCertificateTexts.includes(error.text));
}

/** Signs in as the first user that the member accepts, and rejects with the last refusal when it accepts none. */
export async function firstAccepted(
  logins: readonly Login[],
  authenticate: (login: Login) => Promise<string>,
): Promise<SignedIn> {
  let refusal: unknown;
  for (const login of logins) {
    try {
      return { user: login.name, token: await authenticate(login) };
    } catch (error) {
      if (!isRefusedLogin(error)) throw error;
      refusal = error;
    }
  }
  throw refusal;
}
