// Signs users in with simple tokens. A token is sixteen random letters, a dot, and the index of the log entry before
// the login's.

import { randomInt } from "node:crypto";
import type { Login, Tokens } from "../../api/auth/tokens.ts";
import type { Requester } from "../../core/auth/requester.ts";
import type { SimpleTokens } from "../../core/auth/simple-tokens.ts";

const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
const prefixLength = 16;

export class SimpleLogin implements Tokens {
  readonly #tokens: SimpleTokens;
  /** The token that was parsed last, which is mostly that of the next call, too. */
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
    const username = this.#tokens.use(token) ?? this.#tokens.use(fromRelease010(token));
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

/** Members of release 0.1.0 end a token with the index of the login's own entry. This gives our name for it. */
function fromRelease010(token: string): string {
  return token.replace(/(?<=\.)\d{1,15}$/, (index) => String(Number(index) - 1));
}
