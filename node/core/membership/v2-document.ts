// Builds the content of a `.snap` file: the membership as a tree of etcd's old v2 store, in JSON. etcd 3.6 reads a
// snapshot's members and learners from this tree and rejects an empty tree. So it is written, although our own code
// never reads it.

import { hexId } from "../../lib/ids.ts";
import { encodeAttributes, encodeRaftAttributes, jsonString, type Member } from "./member.ts";

const noExpiry = "0001-01-01T00:00:00Z";

/** The capacity of etcd's event queue. All slots are written, even empty ones. */
const eventCapacity = 1000;

/** Returns the document for these members and this cluster version ("3.6.0", or undefined before it is decided). */
export function encodeV2Document(members: readonly Member[], clusterVersion: string | undefined): string {
  let index = 0;
  const memberNodes: [string, string][] = [];
  for (const member of members) {
    const path = `/0/members/${hexId(member.id)}`;
    index++;
    const created = index;
    const children: [string, string][] = [];
    if (member.name !== "" || member.clientUrls.length > 0) {
      index++;
      children.push(["attributes", leaf(`${path}/attributes`, index, encodeAttributes(member))]);
    }
    children.push(["raftAttributes", leaf(`${path}/raftAttributes`, created, encodeRaftAttributes(member))]);
    memberNodes.push([hexId(member.id), directory(path, created, children)]);
  }
  const cluster: [string, string][] = [["members", directory("/0/members", 1, memberNodes)]];
  if (clusterVersion !== undefined) {
    index++;
    cluster.push(["version", leaf("/0/version", index, clusterVersion)]);
  }
  const root = directory("/", 0, [
    ["0", directory("/0", 0, cluster)],
    ["1", directory("/1", 0, [])],
  ]);
  return `{"Root":${root},"WatcherHub":${watcherHub()},"CurrentIndex":${index},"Stats":{},"CurrentVersion":2}`;
}

function node(path: string, index: number, value: string, children: string): string {
  return (
    `{"Path":${jsonString(path)},"CreatedIndex":${index},"ModifiedIndex":${index},"ExpireTime":"${noExpiry}",` +
    `"Value":${jsonString(value)},"Children":${children}}`
  );
}

function leaf(path: string, index: number, value: string): string {
  return node(path, index, value, "null");
}

function directory(path: string, index: number, children: readonly [string, string][]): string {
  const sorted = [...children].sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
  return node(
    path,
    index,
    "",
    `{${sorted.map(([name, child]) => `${jsonString(name)}:${child}`).join(",")}}`,
  );
}

function watcherHub(): string {
  const slots = new Array<string>(eventCapacity).fill("null").join(",");
  const queue = `{"Events":[${slots}],"Size":0,"Front":0,"Back":0,"Capacity":${eventCapacity}}`;
  return `{"EventHistory":{"Queue":${queue},"StartIndex":0,"LastIndex":0}}`;
}
