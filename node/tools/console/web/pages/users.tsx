// The Users page: users with their roles, and roles with their key ranges.

import type { Role } from "../../calls.ts";
import { useCall, useInterval } from "../hooks.ts";
import { Badge, Loader, Notice, TableCard } from "../parts/layout.tsx";

export function UsersPage() {
  return (
    <Loader of={useCall("accounts", {}, useInterval(5_000))}>
      {({ isEnabled, isOwnOnly, isTruncated, users, roles }) => (
        <>
          {!isEnabled && (
            <Notice tone="warning">
              Authentication is disabled, so every client may read and write all keys.
            </Notice>
          )}
          {isOwnOnly && <Notice>You see only your own user and roles. The others need the root role.</Notice>}
          {isTruncated && <Notice>Only the first users and roles are listed.</Notice>}
          <div class="columns">
            <TableCard
              title="Users"
              none="No users"
              hint="Add one with etcdctl user add."
              headings={["Name", "Roles"]}
              rows={users.map(({ name, roles }) => [
                <b key="name">{name}</b>,
                roles.length === 0 ? "none" : roles.map((role) => <Badge key={role}>{role}</Badge>),
              ])}
            />
            <TableCard
              title="Roles"
              none="No roles"
              hint="Add one with etcdctl role add."
              headings={["Name", "Permissions"]}
              rows={roles.map((role) => [
                <b key="name">{role.name}</b>,
                <Permissions key="ranges" role={role} />,
              ])}
            />
          </div>
        </>
      )}
    </Loader>
  );
}

function Permissions({ role: { name, permissions } }: { readonly role: Role }) {
  if (name === "root") return <>Everything</>;
  return (
    <div class="lines">
      {permissions.length === 0 && "none"}
      {permissions.map(({ access, scope, key, end }) => (
        <span key={`${key} ${scope} ${end}`}>
          <Badge tone={access === "read" ? "neutral" : "accent"}>{access}</Badge>
          {scope === "from" && key === "" ? "all keys" : `${scope} `}
          <span class="key">{key}</span>
          {scope === "range" && (
            <>
              {" "}
              up to <span class="key">{end}</span>
            </>
          )}
        </span>
      ))}
    </div>
  );
}
