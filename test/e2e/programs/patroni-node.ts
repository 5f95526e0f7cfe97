// One node of a PostgreSQL cluster: Patroni and PostgreSQL in their own PID namespace, as in a container. Both
// processes therefore die together when the node is killed or the test process exits.
import { execFile } from "node:child_process";
import { cp, mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { stringify } from "yaml";
import { must } from "../../../node/lib/assert.ts";
import { type Background, startInBackground } from "../../tools/background.ts";
import { debianTool } from "../../tools/debian.ts";
import { loopback } from "../../tools/member.ts";
import { diesWithParent } from "../../tools/network.ts";
import { patroniPackages } from "../../tools/patroni.ts";
import { freePorts } from "../../tools/ports.ts";
import type { Account } from "./accounts.ts";

export interface PatroniOptions {
  readonly name: string;
  /** Host and port of a member. */
  readonly endpoint: string;
  readonly account: Account;
  /** A directory that the postgres user can access. */
  readonly dir: string;
}

/** A node as listed by Patroni's REST API. */
export interface ListedNode {
  readonly name: string;
  /** `leader`, `replica` and others. */
  readonly role: string;
  /** `running`, `streaming` and others. */
  readonly state: string;
}

const namespaces = ["unshare", "--pid", "--mount-proc", "--fork"];
/** PostgreSQL does not run as root. Changing the user clears the parent death signal, so --pdeathsig comes last. */
const asPostgres = ["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "--pdeathsig=KILL"];
const python = "/usr/bin/python3";
const commandTimeoutMs = 180_000;

export class PatroniNode {
  readonly name: string;
  readonly #dir: string;
  readonly #restPort: number;
  readonly #postgresPort: number;
  #process: Background | undefined;

  static async create(options: PatroniOptions): Promise<PatroniNode> {
    const programs = dirname(await debianTool("postgres"));
    const dir = join(options.dir, options.name);
    await mkdir(dir);
    await cp(await patroniPackages(), join(dir, "packages"), { recursive: true });
    const { client: postgresPort, peer: restPort } = await freePorts();
    const config = configuration(options, { dir, programs, postgresPort, restPort });
    await writeFile(join(dir, "patroni.yml"), stringify(config));
    await promisify(execFile)("chown", ["-R", "postgres:postgres", dir]);
    return new PatroniNode(options.name, dir, { postgresPort, restPort });
  }

  private constructor(
    name: string,
    dir: string,
    ports: { readonly postgresPort: number; readonly restPort: number },
  ) {
    this.name = name;
    this.#dir = dir;
    this.#postgresPort = ports.postgresPort;
    this.#restPort = ports.restPort;
  }

  start(): void {
    const command = [...diesWithParent, ...namespaces, ...asPostgres, ...this.#program("patroni")];
    this.#process = startInBackground(must(command[0], "a command has a program"), command.slice(1), {
      logFile: join(this.#dir, "log"),
      cwd: this.#dir,
      env: this.#environment(),
    });
  }

  /** Kills the node abruptly, like a power failure. */
  async kill(): Promise<void> {
    await this.#process?.kill();
  }

  /** The last output of Patroni and PostgreSQL. */
  log(): string {
    return this.#process?.tail() ?? "";
  }

  /** Returns an empty list while Patroni does not respond. */
  async nodes(): Promise<readonly ListedNode[]> {
    try {
      const response = await fetch(`http://${loopback}:${this.#restPort}/cluster`);
      return ((await response.json()) as { readonly members: readonly ListedNode[] }).members;
    } catch {
      return [];
    }
  }

  /** Runs patronictl with this node's configuration. */
  async ctl(...args: readonly string[]): Promise<string> {
    const [program = "", ...first] = this.#program("patronictl");
    const { stdout } = await promisify(execFile)(program, [...first, ...args], {
      env: { ...process.env, ...this.#environment() },
      timeout: commandTimeoutMs,
    });
    return stdout;
  }

  /** Runs the SQL with psql, and returns the unformatted output. */
  async query(sql: string): Promise<string> {
    const address = ["--host", loopback, "--port", String(this.#postgresPort), "--username", "postgres"];
    const { stdout } = await promisify(execFile)("psql", [...address, "--no-psqlrc", "-Atqc", sql], {
      timeout: commandTimeoutMs,
    });
    return stdout.trim();
  }

  #program(name: "patroni" | "patronictl"): readonly string[] {
    const config = join(this.#dir, "patroni.yml");
    const program = join(this.#dir, "packages", "bin", name);
    return [python, program, ...(name === "patronictl" ? ["-c"] : []), config];
  }

  #environment(): Readonly<Record<string, string>> {
    return { PYTHONPATH: join(this.#dir, "packages") };
  }
}

interface NodeLayout {
  readonly dir: string;
  readonly programs: string;
  readonly postgresPort: number;
  readonly restPort: number;
}

function configuration(
  { name, endpoint, account }: PatroniOptions,
  { dir, programs, postgresPort, restPort }: NodeLayout,
): unknown {
  const postgres = `${loopback}:${postgresPort}`;
  const rest = `${loopback}:${restPort}`;
  const parameters = { fsync: "off", max_connections: 25, shared_buffers: "16MB" };
  return {
    scope: "demo",
    namespace: "/service/",
    name,
    restapi: { listen: rest, connect_address: rest },
    etcd3: { host: endpoint, username: account.user, password: account.password },
    bootstrap: {
      // The shortest TTL that Patroni accepts, and the longest retry timeout that this TTL allows.
      dcs: { ttl: 20, loop_wait: 2, retry_timeout: 9, postgresql: { parameters } },
      initdb: [{ encoding: "UTF8" }, { auth: "trust" }, "no-sync"],
      pg_hba: [`host all all ${loopback}/32 trust`, `host replication all ${loopback}/32 trust`],
    },
    postgresql: {
      listen: postgres,
      connect_address: postgres,
      data_dir: join(dir, "data"),
      bin_dir: programs,
      pgpass: join(dir, "pgpass"),
      authentication: { superuser: { username: "postgres" }, replication: { username: "replicator" } },
      parameters: { unix_socket_directories: dir },
    },
  };
}
