// Free ports for members that tests start, stop and start again.
import { createServer, type Server } from "node:net";

/** The ports are below the kernel's ephemeral port range. */
const firstPort = 20_000;
const blockCount = 100;
const portsOfBlock = 100;
const blocksPerProcess = 10;
const address = "127.0.0.1";

interface Ports {
  readonly client: number;
  readonly peer: number;
}

/**
 * Suites run concurrently, and a killed member needs its port again when it restarts. So each process reserves blocks of
 * ports for its lifetime by listening on each block's first port, and hands out the others in turn. A stopped member's
 * port looks free, so a port is reused only after all ports of `blocksPerProcess` blocks.
 */
class Blocks {
  readonly #taken: number[] = [];
  #next = 0;

  async port(): Promise<number> {
    const portCount = blocksPerProcess * portsOfBlock;
    for (let attempt = 0; attempt < portCount; attempt++) {
      const position = this.#next++ % portCount;
      const block = Math.floor(position / portsOfBlock);
      this.#taken[block] ??= await takeBlock();
      const port = this.#taken[block] + (position % portsOfBlock);
      if (await isFree(port)) return port;
    }
    throw new Error(`all ${portCount} ports that this process has reserved are in use`);
  }
}

async function takeBlock(): Promise<number> {
  const start = Math.floor(Math.random() * blockCount);
  for (let i = 0; i < blockCount; i++) {
    const port = firstPort + ((start + i) % blockCount) * portsOfBlock;
    const server = await listen(port);
    if (server === undefined) continue;
    server.unref();
    return port;
  }
  throw new Error(
    `all ports from ${firstPort} on are taken by tests, ${blockCount} blocks of ${portsOfBlock}`,
  );
}

async function isFree(port: number): Promise<boolean> {
  const server = await listen(port);
  await new Promise<void>((resolve) => (server === undefined ? resolve() : server.close(() => resolve())));
  return server !== undefined;
}

function listen(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.on("error", () => resolve(undefined));
    server.listen(port, address, () => resolve(server));
  });
}

const blocks = new Blocks();
let queue: Promise<unknown> = Promise.resolve();

/** Returns two different free loopback ports. */
export function freePorts(): Promise<Ports> {
  const ports = queue.then(async () => ({ client: await blocks.port(), peer: await blocks.port() }));
  queue = ports.catch(() => undefined);
  return ports;
}

/** Returns a free loopback port. */
export async function freePort(): Promise<number> {
  return (await freePorts()).client;
}
