// Authenticates users with simple tokens. A token is 16 random letters, a dot, and the index of the Raft entry that
// precedes the Authenticate entry.

import { randomInt } from "node:crypto";
import type { Login, Tokens } from "../../api/auth/tokens.ts";
import type { Requester } from "../../core/auth/requester.ts";
import type { SimpleTokens } from "../../core/auth/simple-tokens.ts";

const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
const prefixLength = 16;

export class SimpleTokenProvider implements Tokens {
  readonly #tokens: SimpleTokens;
  /** Caches the last parsed token, because the next request usually has the same token. */
  #last = { token: "", index: 0 };

  constructor(tokens: SimpleTokens) {
    this.#tokens = tokens;
  }

  newPrefix(): string {
    return Array.from({ length: prefixLength }, () => letters[randomInt(letters.length)]).join("");
  }

  issue({ token }: Login): string {
    return token;
  }

  read(token: string, authRevision: number): Requester | undefined {
    const username = this.#tokens.use(token);
    return username === undefined ? undefined : { username, authRevision };
  }

  indexOf(token: string): number {
    if (token !== this.#last.token) {
      const text = token.slice(token.lastIndexOf(".") + 1);
      this.#last = { token, index: /^\d{1,15}$/.test(text) ? Number(text) + 1 : 0 };
    }
    return this.#last.index;
  }
}
