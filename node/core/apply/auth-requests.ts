// Applies auth entries: changes to users and roles, and Authenticate requests. The password of an Authenticate request
// was verified before the request was proposed.

import type { InternalRaftRequest } from "../../wire/rpc.ts";
import type { AuthRejection, AuthStore } from "../auth/auth-store.ts";
import type { SimpleTokens } from "../auth/simple-tokens.ts";
import type { Applied } from "./outcome.ts";

type Request = Partial<InternalRaftRequest>;

const changes: readonly (keyof InternalRaftRequest)[] = [
  "authEnable",
  "authDisable",
  "authUserAdd",
  "authUserDelete",
  "authUserChangePassword",
  "authUserGrantRole",
  "authUserRevokeRole",
  "authRoleAdd",
  "authRoleDelete",
  "authRoleGrantPermission",
  "authRoleRevokePermission",
];

export interface AuthRequestsParts {
  readonly auth: AuthStore;
  /** Undefined when another token type than simple tokens is configured. */
  readonly tokens: SimpleTokens | undefined;
}

/** Applies the entry at `index` if it is an auth request. Other entries change nothing here. */
export function applyAuthRequest(
  request: Request,
  index: number,
  { auth, tokens }: AuthRequestsParts,
): { readonly rejection: AuthRejection } | { readonly applied: Applied } {
  if (request.authenticate !== undefined) {
    const { name, simpleToken } = request.authenticate;
    const rejection = auth.checkLogin(name);
    if (rejection !== undefined) return { rejection };
    // The index makes the token unique, and lets other members check whether they have applied this entry yet. It is
    // the previous entry's index, as in etcd, so that etcd members compute the same token.
    const token = `${simpleToken}.${index - 1}`;
    tokens?.assign(token, name);
    return { applied: { case: "authenticate", token, authRevision: auth.revision } };
  }
  // The remaining entries are reads that other members proposed, and an entry that etcd's tests use.
  if (!changes.some((name) => request[name] !== undefined)) return { applied: { case: "nothing" } };
  const rejection = auth.change(request);
  return rejection === undefined ? { applied: { case: "authChange" } } : { rejection };
}
