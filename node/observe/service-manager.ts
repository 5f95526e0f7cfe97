// Notifies the service manager when the member is ready or stopping, with systemd's sd_notify protocol: datagrams to
// the socket in NOTIFY_SOCKET. A helper program could send them too, but by default a unit accepts messages only from
// its main process.

import type { Logger } from "../lib/log.ts";
import { DatagramSocket } from "./datagram-socket.ts";

export type ServiceState = "READY=1" | "STOPPING=1";

/** Sends a state to the service manager. The member also works when this fails, so errors are only logged. */
export function notifySystemd(state: ServiceState, socketName: string | undefined, log: Logger): void {
  if (socketName === undefined || socketName === "") return;
  try {
    const socket = new DatagramSocket(socketName);
    try {
      socket.send(Buffer.from(state));
    } finally {
      socket.close();
    }
  } catch (error) {
    log.warn("cannot notify the service manager; a unit with Type=notify waits for it", {
      state,
      "notify-socket": socketName,
      error,
    });
  }
}
