// Applies auth entries: changes to users and roles, and Authenticate requests. The password of an Authenticate request
// was verified before the request was proposed.

import type { InternalRaftRequest } from "../../wire/rpc.ts";
import type { AuthRejection, AuthStore } from "../auth/auth-store.ts";
import type { SimpleTokens } from "../auth/simple-tokens.ts";
import type { Applied } from "./outcome.ts";

type Request = Partial<InternalRaftRequest>;

const authChangeFields: readonly (keyof InternalRaftRequest)[] = [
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

export interface AuthRequestOptions {
  readonly auth: AuthStore;
  /** This member's simple tokens. Undefined when another token type is configured. */
  readonly tokens: SimpleTokens | undefined;
}

/** Applies the entry at `index` if it is an auth request. Other entries change nothing here. */
export function applyAuthRequest(
  request: Request,
  index: number,
  { auth, tokens }: AuthRequestOptions,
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
  // All other entries change nothing: they are reads that other members proposed, or a request for etcd's tests.
  if (!authChangeFields.some((name) => request[name] !== undefined)) return { applied: { case: "nothing" } };
  const rejection = auth.change(request);
  return rejection === undefined ? { applied: { case: "authChange" } } : { rejection };
}
