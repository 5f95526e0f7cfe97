// The kinds of objects that usually own others or hold data, by the paths of their keys.

import { crdNameOf } from "../../kubernetes/resources.ts";

/** "controllers" are ReplicationControllers. */
export const workloadPaths = ["deployments", "statefulsets", "daemonsets", "cronjobs", "controllers"];
export const ownedWorkloadPaths = ["replicasets", "jobs"];

const dataPaths = ["persistentvolumeclaims", "persistentvolumes", "namespaces"];

export function isCustom(path: string): boolean {
  return crdNameOf(path) !== undefined;
}

export function isUsualOwner(path: string): boolean {
  return workloadPaths.includes(path) || ownedWorkloadPaths.includes(path) || isCustom(path);
}

export function mayOwnPvcs(path: string): boolean {
  return path === "statefulsets" || isCustom(path);
}

/** Whether the deletion of such an object can delete data. A custom resource may stand for a database. */
export function mayHoldData(path: string): boolean {
  return dataPaths.includes(path) || mayOwnPvcs(path);
}
