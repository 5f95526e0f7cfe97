// The certificates of the soak test's members and clients, in one folder whose files can all be replaced at once.
import { cpSync, mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { TestCa } from "../../node/network/tls/testing/test-ca.ts";

/** The common names, with the IP addresses of those that are members. */
export type Subjects = Readonly<Record<string, readonly string[]>>;

export class Certificates {
  /** A symbolic link to a folder with ca.crt, and NAME.crt and NAME.key for each subject. */
  readonly folder: string;
  readonly #scratch: string;
  readonly #subjects: Subjects;
  /** The folder of the newest CA and the certificates that it has issued. */
  #generation = "";
  #folderCount = 0;

  private constructor(scratch: string, subjects: Subjects) {
    this.folder = join(scratch, "current");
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
    const file = (base: string) => join(this.folder, base);
    return [`--cacert=${file("ca.crt")}`, `--cert=${file(`${name}.crt`)}`, `--key=${file(`${name}.key`)}`];
  }

  memberFlags(name: string): string[] {
    return ["--", "--peer-"].flatMap((side) => [
      `${side}trusted-ca-file=${join(this.folder, "ca.crt")}`,
      `${side}cert-file=${join(this.folder, `${name}.crt`)}`,
      `${side}key-file=${join(this.folder, `${name}.key`)}`,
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
    this.#generation = this.#newFolder();
    const authority = await TestCa.create(this.#generation, `ca-${this.#folderCount}`);
    for (const [name, hosts] of Object.entries(this.#subjects)) await authority.issue({ name, hosts });
    renameSync(authority.caFile, join(this.#generation, "ca.crt"));
    return this.#generation;
  }

  #publish(issued: string, trusted: readonly string[]): void {
    const folder = this.#newFolder();
    cpSync(issued, folder, { recursive: true });
    const bundle = trusted.map((generation) => readFileSync(join(generation, "ca.crt"), "utf8"));
    writeFileSync(join(folder, "ca.crt"), bundle.join("\n"));
    symlinkSync(folder, `${this.folder}.next`);
    renameSync(`${this.folder}.next`, this.folder);
  }

  #newFolder(): string {
    const folder = join(this.#scratch, String(++this.#folderCount));
    mkdirSync(folder, { recursive: true });
    return folder;
  }
}

/** `trusting` and `presenting` are the folders of two generations. */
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
