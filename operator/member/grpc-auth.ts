// Manages a cluster's users and roles through etcd's Auth service. They are cached, and read again only when the auth revision
// changes.
import {
  create,
  type DescMessage,
  type DescMethodUnary,
  type MessageInitShape,
  type MessageShape,
} from "@bufbuild/protobuf";
import { authFailed, notEnabled } from "../../node/common/etcd-client/session.ts";
import { never } from "../../node/common/lib.ts";
import { Permission_Type, PermissionSchema } from "../../proto/gen/authpb/auth_pb.ts";
import { Auth } from "../../proto/gen/etcdserverpb/rpc_pb.ts";
import type { AuthChange, AuthState, Permission } from "../model/accounts.ts";
import { type Endpoint, MemberError } from "./port.ts";

/** Sends a request to a member. Rejects with a MemberError. */
type Call = <I extends DescMessage, O extends DescMessage>(
  at: Endpoint,
  method: DescMethodUnary<I, O>,
  message: MessageInitShape<I>,
) => Promise<MessageShape<O>>;

const cachedClustersMax = 1_000;
/** How many users or roles are read concurrently. */
const readConcurrency = 16;

const types = {
  Read: Permission_Type.READ,
  Write: Permission_Type.WRITE,
  ReadWrite: Permission_Type.READWRITE,
} as const satisfies Record<Permission["access"], Permission_Type>;
const accesses: ReadonlyMap<number, Permission["access"]> = new Map(
  (["Read", "Write", "ReadWrite"] as const).map((access) => [types[access], access]),
);

/** Errors that mean that an earlier attempt, whose response was lost, has already made the change. */
const alreadyDoneErrors: readonly string[] = [
  "user name not found",
  "role name already exists",
  "role name not found",
  "role is not granted to the user",
  "permission is not granted to the role",
  "authentication is not enabled",
].map((text) => `etcdserver: ${text}`);
const userExists = "etcdserver: user name already exists";

type CachedAuth = Pick<AuthState, "users" | "roles"> & { readonly revision: bigint };

export class AuthCalls {
  readonly #call: Call;
  /** The cached users and roles, by cluster ID. */
  readonly #cache = new Map<bigint, CachedAuth>();

  constructor(call: Call) {
    this.#call = call;
  }

  async read(at: Endpoint): Promise<AuthState> {
    const { header, enabled, authRevision } = await this.#call(at, Auth.method.authStatus, {});
    const clusterId = header?.clusterId ?? 0n;
    let cached = this.#cache.get(clusterId);
    if (cached?.revision !== authRevision) {
      cached = { ...(await this.#readAll(at)), revision: authRevision };
    }
    this.#cache.delete(clusterId);
    this.#cache.set(clusterId, cached);
    for (const oldest of this.#cache.keys()) {
      if (this.#cache.size <= cachedClustersMax) break;
      this.#cache.delete(oldest);
    }
    return { isEnabled: enabled, users: cached.users, roles: cached.roles };
  }

  async #readAll(at: Endpoint): Promise<Pick<AuthState, "users" | "roles">> {
    const { users } = await this.#call(at, Auth.method.userList, {});
    const { roles } = await this.#call(at, Auth.method.roleList, {});
    return {
      users: await readInBatches(users, async (name) => {
        return (await this.#call(at, Auth.method.userGet, { name })).roles;
      }),
      roles: await readInBatches(roles, async (role) => {
        const { perm } = await this.#call(at, Auth.method.roleGet, { role });
        return perm.map(({ permType, key, rangeEnd }) => ({
          access: accesses.get(permType) ?? "ReadWrite",
          key: Buffer.from(key).toString("hex"),
          rangeEnd: Buffer.from(rangeEnd).toString("hex"),
        }));
      }),
    };
  }

  /** `password` is the value of the Secret that the change refers to. */
  async change(at: Endpoint, change: AuthChange, password = ""): Promise<void> {
    try {
      await this.#change(at, change, password);
    } catch (error) {
      if (!(error instanceof MemberError && alreadyDoneErrors.includes(error.text))) throw error;
    }
  }

  async #change(at: Endpoint, change: AuthChange, password: string): Promise<unknown> {
    const call: Call = this.#call;
    switch (change.kind) {
      case "Enable":
        return call(at, Auth.method.authEnable, {});
      case "Disable":
        return call(at, Auth.method.authDisable, {});
      case "AddUser":
        return this.#addUser(at, change, password);
      case "SetPassword":
        return this.#setPassword(at, change.user, password);
      case "DeleteUser":
        return call(at, Auth.method.userDelete, { name: change.user });
      case "GrantRole":
        return call(at, Auth.method.userGrantRole, { user: change.user, role: change.role });
      case "RevokeRole":
        return call(at, Auth.method.userRevokeRole, { name: change.user, role: change.role });
      case "AddRole":
        return call(at, Auth.method.roleAdd, { name: change.role });
      case "DeleteRole":
        return call(at, Auth.method.roleDelete, { role: change.role });
      case "GrantPermission": {
        const { access, key, rangeEnd } = change.permission;
        const range = { key: bytesOf(key), rangeEnd: bytesOf(rangeEnd) };
        const perm = create(PermissionSchema, { permType: types[access], ...range });
        return call(at, Auth.method.roleGrantPermission, { name: change.role, perm });
      }
      case "RevokePermission": {
        const { key, rangeEnd } = change.permission;
        const range = { key: bytesOf(key), rangeEnd: bytesOf(rangeEnd) };
        return call(at, Auth.method.roleRevokePermission, { role: change.role, ...range });
      }
      default:
        return never(change);
    }
  }

  async #addUser(
    at: Endpoint,
    { user, secret }: AuthChange & { kind: "AddUser" },
    password: string,
  ): Promise<void> {
    const noPassword = secret === undefined;
    try {
      await this.#call(at, Auth.method.userAdd, { name: user, password, options: { noPassword } });
    } catch (error) {
      if (!(error instanceof MemberError && error.text === userExists)) throw error;
      if (!noPassword) await this.#setPassword(at, user, password);
    }
  }

  /** Does nothing if the password already works, because changing it would invalidate the user's tokens. */
  async #setPassword(at: Endpoint, name: string, password: string): Promise<void> {
    try {
      await this.#call(at, Auth.method.authenticate, { name, password });
      return;
    } catch (error) {
      const mustSetPassword = error instanceof MemberError && [authFailed, notEnabled].includes(error.text);
      if (!mustSetPassword) throw error;
    }
    await this.#call(at, Auth.method.userChangePassword, { name, password });
  }
}

async function readInBatches<T>(
  names: readonly string[],
  read: (name: string) => Promise<T>,
): Promise<ReadonlyMap<string, T>> {
  const found = new Map<string, T>();
  for (let start = 0; start < names.length; start += readConcurrency) {
    const some = names.slice(start, start + readConcurrency);
    const values = await Promise.all(some.map(async (name) => [name, await read(name)] as const));
    for (const [name, value] of values) found.set(name, value);
  }
  return found;
}

function bytesOf(hex: string): Uint8Array {
  return Buffer.from(hex, "hex");
}
