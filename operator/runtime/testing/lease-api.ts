import { ApiError, type ApiRequest, type KubeClient } from "../../kube/client.ts";
import type { KubeObject } from "../../kube/objects.ts";

/** The part of an API server that a Lease needs, with optimistic locking. Tests can make it fail. */
export class LeaseApi implements KubeClient {
  lease: (KubeObject & { readonly spec?: object }) | undefined;
  /** Requests fail while this is true. */
  isDown = false;
  #revision = 0;

  request(request: ApiRequest): Promise<unknown> {
    if (this.isDown) return Promise.reject(new Error("connection refused"));
    const body = request.body as KubeObject | undefined;
    if (request.method === "GET") {
      return this.lease ? Promise.resolve(this.lease) : Promise.reject(rejection(404, "NotFound"));
    }
    if (request.method === "POST" && this.lease !== undefined) {
      return Promise.reject(rejection(409, "AlreadyExists"));
    }
    if (request.method === "PUT" && body?.metadata.resourceVersion !== this.lease?.metadata.resourceVersion) {
      return Promise.reject(rejection(409, "Conflict"));
    }
    const resourceVersion = String(++this.#revision);
    this.lease = { ...body, metadata: { name: "operator", ...body?.metadata, resourceVersion } };
    return Promise.resolve(this.lease);
  }

  watch(): Promise<void> {
    return Promise.reject(new Error("not needed"));
  }
}

function rejection(status: number, reason: string): ApiError {
  return new ApiError({ status, reason, message: reason });
}
