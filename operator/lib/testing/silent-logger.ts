import type { Logger } from "../log.ts";

export const silentLogger: Logger = { info() {}, warn() {}, error() {} };
