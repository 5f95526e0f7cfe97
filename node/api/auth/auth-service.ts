// The Auth service. Passwords are hashed and compared here before anything is proposed, so the Raft log and the other
// members only see hashes. The caller's permission for a change is checked when the change is applied.

import type { AuthStore } from "../../core/auth/auth-store.ts";
import { anonymous, type Requester, root } from "../../core/auth/requester.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import { nameBytesMax } from "../../lib/named-records.ts";
import { bytesOfString } from "../../lib/text/go-string.ts";
import {
  type AuthenticateRequest,
  type AuthenticateResponse,
  type AuthRoleAddRequest,
  type AuthRoleAddResponse,
  type AuthRoleGetRequest,
  type AuthRoleGetResponse,
  type AuthRoleGrantPermissionRequest,
  type AuthRoleGrantPermissionResponse,
  type AuthRoleListRequest,
  type AuthRoleListResponse,
  type AuthStatusRequest,
  type AuthStatusResponse,
  type AuthUserAddRequest,
  type AuthUserAddResponse,
  type AuthUserChangePasswordRequest,
  type AuthUserChangePasswordResponse,
  type AuthUserGetRequest,
  type AuthUserGetResponse,
  type AuthUserListRequest,
  type AuthUserListResponse,
  type InternalRaftRequest,
  type Permission,
  PermissionType,
  type ResponseHeader,
} from "../../wire/rpc.ts";
import type { Call } from "../call.ts";
import { type ApiError, apiError, apiErrors } from "../errors.ts";
import type { MemberApi } from "../member-api.ts";
import type { Passwords } from "./tokens.ts";

/** The permission that RoleGet reports for the root role, regardless of what is stored. */
const rootPermission: Permission = {
  permType: PermissionType.READWRITE,
  key: emptyBytes,
  rangeEnd: Uint8Array.of(0),
};

/**
 * The maximum number of attempts of Authenticate. It is retried when users or roles change concurrently, and each
 * attempt compares the password, which is expensive.
 */
const loginAttemptsMax = 8;

/** The retry limit for replacing a permission, which conflicts only with a concurrent grant for the same range. */
const replaceAttemptsMax = 3;

type Request = Partial<Omit<InternalRaftRequest, "header" | "ID">>;

export class AuthService {
  readonly #api: MemberApi;
  readonly #passwords: Passwords;
  /** Permissions are replaced one at a time, because two concurrent replacements could keep undoing each other. */
  #lastReplacement: Promise<void> = Promise.resolve();

  constructor(api: MemberApi, passwords: Passwords) {
    this.#api = api;
    this.#passwords = passwords;
  }

  async status(request: AuthStatusRequest, call: Call): Promise<AuthStatusResponse> {
    const { isEnabled, revision } = await this.#read({ authStatus: request }, call);
    return { header: this.#header(), enabled: isEnabled, authRevision: revision };
  }

  /**
   * Authenticates a user. The password must be correct at the auth revision at which the entry is applied. If users or
   * roles have changed since the check, the attempt is repeated.
   */
  async authenticate({ name, password }: AuthenticateRequest, call: Call): Promise<AuthenticateResponse> {
    // etcd's Go client authenticates whenever it reopens a stream, and closes its watches permanently if that fails.
    await this.#api.readBarrier().catch((error: Error) => {
      if (error.message !== apiErrors.leaderChanged.message) throw error;
      return this.#api.readBarrier();
    });
    const { tokens } = this.#api.options;
    for (let attempt = 0; attempt < loginAttemptsMax; attempt++) {
      const checkedRevision = await this.#checkPassword(name, password, call);
      const login = { name, password: "", simpleToken: tokens.newPrefix() };
      const { revision, applied } = await this.#api.propose(
        { authenticate: login },
        "authenticate",
        anonymous,
        call,
      );
      if (applied.authRevision !== checkedRevision) continue;
      return { header: this.#api.header(revision), token: tokens.issue({ ...applied, username: name }) };
    }
    throw apiError("authOldRevision");
  }

  /** Proposes a change to users, roles or the enabled flag. Changes that need more than this have their own methods. */
  async change(request: Request, call: Call): Promise<{ readonly header: ResponseHeader }> {
    const { revision } = await this.#api.propose(request, "authChange", this.#api.callers.userOf(call), call);
    return { header: this.#api.header(revision) };
  }

  async userAdd(request: AuthUserAddRequest, call: Call): Promise<AuthUserAddResponse> {
    checkName(request);
    const hasPassword = request.options?.noPassword !== true;
    // A noPassword user's password is not proposed, because it is a secret.
    const hashed = hasPassword
      ? await this.#hashPassword(request, { authUserAdd: request }, call)
      : { password: "", hashedPassword: "" };
    return this.change({ authUserAdd: { ...request, ...hashed } }, call);
  }

  async userGet(request: AuthUserGetRequest, call: Call): Promise<AuthUserGetResponse> {
    const user = (await this.#read({ authUserGet: request }, call)).records.user(request.name);
    if (user === undefined) throw this.#notFound({ authUserGet: request }, "userNotFound", call);
    return { header: this.#header(), roles: user.roles };
  }

  async userList(request: AuthUserListRequest, call: Call): Promise<AuthUserListResponse> {
    const { records } = await this.#read({ authUserList: request }, call);
    return { header: this.#header(), users: records.userNames() };
  }

  async userChangePassword(
    request: AuthUserChangePasswordRequest,
    call: Call,
  ): Promise<AuthUserChangePasswordResponse> {
    // A client may send a password hash instead of the password.
    const hashed =
      request.password === ""
        ? request
        : await this.#hashPassword(request, { authUserChangePassword: request }, call);
    return this.change({ authUserChangePassword: { ...request, ...hashed } }, call);
  }

  async roleAdd(request: AuthRoleAddRequest, call: Call): Promise<AuthRoleAddResponse> {
    checkName(request);
    return this.change({ authRoleAdd: request }, call);
  }

  async roleGet(request: AuthRoleGetRequest, call: Call): Promise<AuthRoleGetResponse> {
    const role = (await this.#read({ authRoleGet: request }, call)).records.role(request.role);
    if (role === undefined) throw this.#notFound({ authRoleGet: request }, "roleNotFound", call);
    return { header: this.#header(), perm: request.role === root ? [rootPermission] : role.keyPermission };
  }

  async roleList(request: AuthRoleListRequest, call: Call): Promise<AuthRoleListResponse> {
    const { records } = await this.#read({ authRoleList: request }, call);
    return { header: this.#header(), roles: records.roleNames() };
  }

  /**
   * Grants a permission. As in etcd, applying a grant updates only the first permission that starts at the same key. If
   * that permission has another range end, the grant is added, possibly as a duplicate of a wider permission. In that
   * case this method proposes two more entries, which revoke the duplicates and grant the permission again.
   */
  async roleGrantPermission(
    request: AuthRoleGrantPermissionRequest,
    call: Call,
  ): Promise<AuthRoleGrantPermissionResponse> {
    const { name, perm } = request;
    const who = this.#api.callers.userOf(call);
    const { revision } = await this.#api.propose(
      { authRoleGrantPermission: request },
      "authChange",
      who,
      call,
    );
    if (perm !== undefined && this.#api.replica.applier.auth.hasWiderDuplicate(name, perm)) {
      const replace = (): Promise<void> => this.#replacePermission(name, perm, who, call);
      this.#lastReplacement = this.#lastReplacement.then(replace, replace);
      await this.#lastReplacement;
    }
    return { header: this.#api.header(revision) };
  }

  async #replacePermission(name: string, perm: Permission, who: Requester, call: Call): Promise<void> {
    const authRoleRevokePermission = { role: name, key: perm.key, rangeEnd: perm.rangeEnd };
    for (let attempt = 0; attempt < replaceAttemptsMax; attempt++) {
      await this.#api.propose({ authRoleRevokePermission }, "authChange", who, call).catch((error: Error) => {
        // A concurrent request may have revoked the permission first.
        if (error.message !== apiErrors.permissionNotGranted.message) throw error;
      });
      await this.#api.propose({ authRoleGrantPermission: { name, perm } }, "authChange", who, call);
      if (!this.#api.replica.applier.auth.hasWiderDuplicate(name, perm)) return;
    }
    throw apiError("authOldRevision");
  }

  /** Returns the users and roles, including every change that was committed before this call. */
  async #read(request: Request, call: Call): Promise<AuthStore> {
    const end = this.#api.timeOperation(request);
    await this.#api.readBarrier();
    end?.(true);
    this.#api.callers.require(request, call);
    return this.#api.replica.applier.auth;
  }

  /** Logs the lookup of a missing user or role, as etcd does, and returns the client's error. */
  #notFound(request: Request, rejection: "userNotFound" | "roleNotFound", call: Call): ApiError {
    this.#api.rejections.unproposed({ request, who: this.#api.callers.userOf(call), rejection }, call);
    return apiError(rejection);
  }

  /** Checks the password, and returns the auth revision at which it was correct. */
  async #checkPassword(name: string, password: string, call: Call): Promise<number> {
    const { isEnabled, revision, records } = this.#api.replica.applier.auth;
    if (!isEnabled) throw apiError("authNotEnabled");
    const user = records.user(name);
    if (user?.options?.noPassword === true) {
      this.#api.rejections.login(name, "noPasswordUser", call);
      throw apiError("noPasswordUser");
    }
    if (await this.#passwords.matches(password, user?.password, call)) return revision;
    this.#api.rejections.login(name, user === undefined ? "unknownUser" : "wrongPassword", call);
    throw apiError("authFailed");
  }

  /**
   * Hashes a password. The caller's permission is checked first, because a hash costs far more than any other request.
   */
  async #hashPassword(
    { password }: { readonly password: string },
    request: Request,
    call: Call,
  ): Promise<{ readonly password: string; readonly hashedPassword: string }> {
    await this.#read(request, call);
    const hash = await this.#passwords.hash(password);
    return { password: "", hashedPassword: btoa(hash) };
  }

  #header(): ResponseHeader {
    return this.#api.header(this.#api.currentRevision);
  }
}

/** Rejects an overlong name before it reaches the Raft log, where it would crash every etcd member of the cluster. */
function checkName({ name }: { readonly name: string }): void {
  if (bytesOfString(name).length > nameBytesMax) throw apiError("nameTooLong");
}
