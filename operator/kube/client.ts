// The interface to the API server, which the operator shares with the `etcdlike` command.

export {
  ApiError,
  type ApiRequest,
  apiErrorOf,
  isGoneOrReplaced,
  isStatus,
  type KubeClient,
  patchTypes,
  type WatchEvent,
  type WatchRequest,
} from "../../node/common/kube/client.ts";

/** The API server records the fields that this operator sets under this name. */
export const fieldManager = "etcdlike-operator";
