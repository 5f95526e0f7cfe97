// Lowers the version of the cluster by one minor version, so that older members can join. When a client enables a
// downgrade, the leader lowers the cluster version. When a client cancels the downgrade, the version can rise again.

import { anonymous } from "../core/auth/requester.ts";
import { formatVersion, isDowngrade, parseVersion, versionOf } from "../core/membership/cluster-version.ts";
import { DowngradeAction, type DowngradeRequest, type DowngradeResponse } from "../wire/rpc.ts";
import { ApiError, apiError } from "./errors.ts";
import type { MemberApi } from "./member-api.ts";

export class DowngradeService {
  readonly #api: MemberApi;

  constructor(api: MemberApi) {
    this.#api = api;
  }

  async downgrade({ action, version }: DowngradeRequest): Promise<DowngradeResponse> {
    switch (action) {
      case DowngradeAction.VALIDATE: {
        const target = parseTargetVersion(version);
        // As in etcd, the response reports the cluster version from before the validation.
        const versionBefore = this.#version();
        await this.#validate(target);
        return this.#response(versionBefore);
      }
      case DowngradeAction.ENABLE: {
        const target = parseTargetVersion(version);
        await this.#validate(target);
        await this.#set(true, target);
        return this.#response(this.#version());
      }
      case DowngradeAction.CANCEL:
        await this.#api.readBarrier();
        // As in etcd, the response is the same when there is no downgrade to cancel.
        if (this.#api.replica.members.downgrade.isEnabled) await this.#set(false, "");
        return this.#response(this.#version());
      default:
        throw new ApiError("Unknown", "etcdserver: unknown method");
    }
  }

  async #validate(target: string): Promise<void> {
    this.#version();
    // After the barrier, this member knows of a downgrade that was just enabled on another member.
    await this.#api.readBarrier();
    const { downgrade } = this.#api.replica.members;
    if (!isDowngrade(versionOf(this.#version()), versionOf(target))) {
      throw apiError("invalidDowngradeTargetVersion");
    }
    if (downgrade.isEnabled) throw apiError("downgradeInProcess");
  }

  async #set(enabled: boolean, ver: string): Promise<void> {
    await this.#api.propose({ downgradeInfoSet: { enabled, ver } }, "membership", anonymous);
  }

  #version(): string {
    const { clusterVersion } = this.#api.replica.members;
    if (clusterVersion === undefined) throw apiError("clusterVersionUnavailable");
    return clusterVersion;
  }

  #response(clusterVersion: string): DowngradeResponse {
    const { major, minor } = versionOf(clusterVersion);
    return { header: this.#api.header(this.#api.currentRevision), version: `${major}.${minor}` };
  }
}

/** Parses a version such as "3.5" or "3.5.0", and drops the patch version. */
function parseTargetVersion(text: string): string {
  const version = parseVersion(text) ?? parseVersion(`${text}.0`);
  if (version === undefined) throw apiError("wrongDowngradeVersionFormat");
  return formatVersion(version);
}
