// Sends the same requests to the JSON gateways of etcd and the member under test, on the same ports, and compares
// status, headers and bodies. The requests are a fixed script followed by mutated bodies.

import { SeededRandom } from "../../../node/lib/random.ts";
import { type Member, type MemberKind, start } from "../../tools/member.ts";
import { mutated } from "./mutations.ts";
import { script } from "./script.ts";
import { type GatewayRequest, sendAsPost, sendRequest } from "./send.ts";

const mutationCount = 2_000;

export async function runGateway(
  subjectKind: MemberKind,
  seed: number,
  report: (ok: boolean, name: string) => void,
): Promise<void> {
  const random = new SeededRandom(seed);
  const requests = [...script, ...Array.from({ length: mutationCount }, () => mutated(random))];
  const reference = await start({ kind: "etcd" });
  const expected = await sendAll(reference, requests).finally(() => reference.stop());
  const subject = await start({ kind: subjectKind, ports: reference.ports });
  const got = await sendAll(subject, requests).finally(() => subject.stop());
  let equal = 0;
  for (const [i, spec] of requests.entries()) {
    if (expected[i] === got[i]) equal++;
    else report(false, `gateway: ${shown(spec)}\n${bothOf(expected[i] ?? "", got[i] ?? "")}`);
  }
  const { length } = requests;
  report(equal === length, `gateway: ${equal} of ${length} responses are equal, mutations of seed ${seed}`);
}

async function sendAll(member: Member, requests: readonly GatewayRequest[]): Promise<readonly string[]> {
  const responses: string[] = [];
  for (const spec of requests) {
    const send = member.kind === "etcd" && spec.isSingleRequest === true ? sendAsPost : sendRequest;
    responses.push(await send(member.clientUrl, spec).catch((error: Error) => `error: ${error.message}`));
  }
  return responses;
}

const shownCharacters = 300;

function shown({ method = "POST", path, body = "", headers = {}, webSocket }: GatewayRequest): string {
  const what = webSocket === undefined ? `${method} ${path}` : `WebSocket ${path} ${webSocket.messages}`;
  return `${what} ${JSON.stringify(headers)} ${body}`.slice(0, shownCharacters);
}

function bothOf(expected: string, got: string): string {
  const [a, b] = [expected.split("\n"), got.split("\n")];
  const line = a.findIndex((text, i) => text !== b[i]);
  const at = line === -1 ? a.length : line;
  const cut = (text: string | undefined): string =>
    JSON.stringify(text)?.slice(0, shownCharacters) ?? "nothing";
  return `       expected ${cut(a[at])}\n       got      ${cut(b[at])}`;
}
