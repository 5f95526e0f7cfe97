// Applies entries about authentication: changes of users and roles, and logins. The password of a login was checked
// before the login was proposed.

import type { InternalRaftRequest } from "../../wire/rpc.ts";
import type { AuthRefusal, AuthStore } from "../auth/auth-store.ts";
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
  /** Undefined when clients use tokens of another kind. */
  readonly tokens: SimpleTokens | undefined;
}

/** Carries out the entry at `index` if it is about authentication. Other entries change nothing here. */
export function applyAuthRequest(
  request: Request,
  index: number,
  { auth, tokens }: AuthRequestsParts,
): { readonly refusal: AuthRefusal } | { readonly applied: Applied } {
  if (request.authenticate !== undefined) {
    const { name, simpleToken } = request.authenticate;
    const refusal = auth.refusalOfLogin(name);
    if (refusal !== undefined) return { refusal };
    // The number makes the token unique, and tells other members whether they have applied this login yet. It is the
    // index of the entry before, as in etcd, whose members compute the same token.
    const token = `${simpleToken}.${index - 1}`;
    tokens?.assign(token, name);
    return { applied: { case: "authenticate", token, authRevision: auth.revision } };
  }
  // These are reads that other members put into the log, and an entry that etcd's tests use.
  if (!changes.some((name) => request[name] !== undefined)) return { applied: { case: "nothing" } };
  const refusal = auth.change(request);
  return refusal === undefined ? { applied: { case: "authChange" } } : { refusal };
}
