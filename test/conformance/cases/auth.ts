// The Auth service while authentication is off, which is how almost every etcd runs.
import type { Case } from "./run.ts";

const invalidArgument = 3;
const failedPrecondition = 9;
const noUser = "etcdserver: user name not found";
const noRole = "etcdserver: role name not found";

export const authCases: readonly Case[] = [
  {
    name: "Authenticate fails while authentication is not enabled",
    async run(t) {
      const isOff = "etcdserver: authentication is not enabled";
      await t.fails("Authenticate", { name: "root", password: "a" }, failedPrecondition, isOff);
      await t.fails("Authenticate", {}, failedPrecondition, isOff);
      await t.ok("AuthStatus", {}, { enabled: undefined, authRevision: 1 });
      await t.ok("AuthDisable", {}, { header: { revision: t.base } });
      await t.ok("AuthStatus", {}, { enabled: undefined, authRevision: 1 });
      await t.fails("AuthEnable", {}, failedPrecondition, "etcdserver: root user does not exist");
    },
  },
  {
    name: "there are no users and no roles",
    async run(t) {
      await t.ok("UserList", {}, { users: undefined });
      await t.ok("RoleList", {}, { roles: undefined });
      for (const name of ["", "root", "a"]) {
        await t.fails("UserGet", { name }, failedPrecondition, noUser);
        await t.fails("UserDelete", { name }, failedPrecondition, noUser);
        await t.fails("UserChangePassword", { name, password: "b" }, failedPrecondition, noUser);
        await t.fails("UserGrantRole", { user: name, role: "root" }, failedPrecondition, noUser);
        await t.fails("UserRevokeRole", { name, role: "root" }, failedPrecondition, noUser);
        await t.fails("RoleGet", { role: name }, failedPrecondition, noRole);
        await t.fails("RoleDelete", { role: name }, failedPrecondition, noRole);
        const perm = { permType: "READ", key: "a" };
        await t.fails("RoleGrantPermission", { name, perm }, failedPrecondition, noRole);
        await t.fails("RoleRevokePermission", { role: name, key: "a" }, failedPrecondition, noRole);
      }
    },
  },
  {
    name: "an empty user or role name, and an invalid permission, are rejected",
    async run(t) {
      await t.fails("UserAdd", { password: "a" }, invalidArgument, "etcdserver: user name is empty");
      await t.fails("RoleAdd", {}, invalidArgument, "etcdserver: role name is empty");
      await t.fails("RoleGrantPermission", {}, invalidArgument, "etcdserver: permission not given");
      const ranges = [
        {},
        { range_end: "b" },
        { key: "b", range_end: "a" },
        { key: "b", range_end: "b" },
        { key: "b", range_end: "\0\0" },
      ];
      for (const perm of ranges) {
        const text = "etcdserver: invalid auth management";
        await t.fails("RoleGrantPermission", { name: "a", perm }, invalidArgument, text);
      }
      for (const perm of [
        { key: "b", range_end: "c" },
        { key: "b", range_end: "\0" },
      ]) {
        await t.fails("RoleGrantPermission", { name: "a", perm }, failedPrecondition, noRole);
      }
    },
  },
];
