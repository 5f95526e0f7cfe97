// Listen addresses, and the formatting of network addresses as in Go.

/** An address to listen on. A path means a unix socket; without a host it is every address of the machine. */
export type ListenAddress = { readonly host?: string; readonly port: number } | { readonly path: string };

/**
 * Returns the remote address of a connection. A dual-stack socket reports an IPv4 address as "::ffff:10.0.0.7", which
 * is returned as "10.0.0.7". Undefined on a unix socket, and once the connection is closed.
 */
export function remoteAddressOf(socket: { readonly remoteAddress?: string | undefined }): string | undefined {
  return socket.remoteAddress?.replace(/^::ffff:(?=.*\.)/, "");
}

/** Joins host and port. An IPv6 address gets brackets: "[::1]:2379". */
export function hostPort(host: string, port: number): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}
