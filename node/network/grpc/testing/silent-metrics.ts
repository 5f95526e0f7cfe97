import type { GrpcMetrics, MethodMetrics } from "../metrics.ts";

const silentMethod: MethodMetrics = { started() {}, handled() {}, received() {}, sent() {} };

export const silentGrpcMetrics: GrpcMetrics = {
  method: () => silentMethod,
  clientRequest() {},
};
