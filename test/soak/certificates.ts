// The certificates of the soak test's members and clients, in one directory whose files are replaced atomically.
import { cpSync, mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { TestCa } from "../../node/network/tls/testing/test-ca.ts";

/** Maps each certificate's common name to its IP addresses, which only members have. */
export type Subjects = Readonly<Record<string, readonly string[]>>;

export class Certificates {
  /** A symbolic link to a directory with ca.crt, and NAME.crt and NAME.key for each subject. */
  readonly directory: string;
  readonly #scratch: string;
  readonly #subjects: Subjects;
  /** The directory of the newest CA and the certificates that it has issued. */
  #generation = "";
  #directoryCount = 0;

  private constructor(scratch: string, subjects: Subjects) {
    this.directory = join(scratch, "current");
    this.#scratch = scratch;
    this.#subjects = subjects;
  }

  static async create(scratch: string, subjects: Subjects): Promise<Certificates> {
    const certificates = new Certificates(scratch, subjects);
    const first = await certificates.#issueAll();
    certificates.#publish(first, [first]);
    return certificates;
  }

  /** The flags of etcdctl and of etcdlike's commands. */
  clientFlags(name: string): string[] {
    const file = (base: string) => join(this.directory, base);
    return [`--cacert=${file("ca.crt")}`, `--cert=${file(`${name}.crt`)}`, `--key=${file(`${name}.key`)}`];
  }

  memberFlags(name: string): string[] {
    return ["--", "--peer-"].flatMap((side) => [
      `${side}trusted-ca-file=${join(this.directory, "ca.crt")}`,
      `${side}cert-file=${join(this.directory, `${name}.crt`)}`,
      `${side}key-file=${join(this.directory, `${name}.key`)}`,
      `${side}client-cert-auth`,
    ]);
  }

  /** Replaces the CA and every certificate in three steps, and checks that each member has loaded each step. */
  async rotate(clientUrls: readonly string[]): Promise<void> {
    const old = this.#generation;
    const next = await this.#issueAll();
    const everyMember = (what: string, isDone: (url: string) => Promise<boolean>) =>
      Promise.all(clientUrls.map((url) => eventually(`${url} ${what}`, () => isDone(url))));
    this.#publish(old, [old, next]);
    await everyMember("trusts the new CA", (url) => connects(url, { trusting: old, presenting: next }));
    this.#publish(next, [old, next]);
    await everyMember("has a new certificate", (url) => connects(url, { trusting: next, presenting: next }));
    this.#publish(next, [next]);
    await everyMember(
      "rejects the old CA",
      async (url) =>
        !(await connects(url, { trusting: next, presenting: old })) &&
        connects(url, { trusting: next, presenting: next }),
    );
  }

  async #issueAll(): Promise<string> {
    this.#generation = this.#newDirectory();
    const testCa = await TestCa.create(this.#generation, `ca-${this.#directoryCount}`);
    for (const [name, hosts] of Object.entries(this.#subjects)) await testCa.issue({ name, hosts });
    renameSync(testCa.caFile, join(this.#generation, "ca.crt"));
    return this.#generation;
  }

  #publish(issued: string, trusted: readonly string[]): void {
    const directory = this.#newDirectory();
    cpSync(issued, directory, { recursive: true });
    const bundle = trusted.map((generation) => readFileSync(join(generation, "ca.crt"), "utf8"));
    writeFileSync(join(directory, "ca.crt"), bundle.join("\n"));
    symlinkSync(directory, `${this.directory}.next`);
    renameSync(`${this.directory}.next`, this.directory);
  }

  #newDirectory(): string {
    const directory = join(this.#scratch, String(++this.#directoryCount));
    mkdirSync(directory, { recursive: true });
    return directory;
  }
}

/** `trusting` and `presenting` are the directories of two generations. */
function connects(url: string, { trusting, presenting }: { trusting: string; presenting: string }) {
  const options = {
    agent: false,
    signal: AbortSignal.timeout(10_000),
    ca: readFileSync(join(trusting, "ca.crt")),
    cert: readFileSync(join(presenting, "root.crt")),
    key: readFileSync(join(presenting, "root.key")),
  };
  return new Promise<boolean>((resolve) => {
    const request = get(`${url}/version`, options, (response) =>
      resolve(response.resume().statusCode === 200),
    );
    request.on("error", () => resolve(false));
  });
}
