// Continuously polls the member list from the members themselves, independently of the operator's status.
import { setTimeout as sleep } from "node:timers/promises";
import { endpoints } from "./first-cluster.ts";

interface MemberList {
  readonly header: { readonly cluster_id: string };
  readonly members: readonly { readonly name?: string; readonly isLearner?: boolean }[];
}

export class Observer {
  readonly clusterIds = new Set<string>();
  /**
   * The most members that were joining (learners or unstarted) at the same time, while there was one voter and while
   * there were several.
   */
  readonly joiningMax = { besideOne: 0, besideSeveral: 0 };
  /** The number of member lists that were read. */
  observations = 0;
  readonly #cluster: string;
  #isStopping = false;
  #running: Promise<void> = Promise.resolve();

  constructor(cluster = "first") {
    this.#cluster = cluster;
  }

  start(): void {
    this.#running = this.#observe();
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#running;
  }

  async #observe(): Promise<void> {
    while (!this.#isStopping) {
      for (const endpoint of await endpoints(this.#cluster)) {
        const request = { method: "POST", body: '{"linearizable":true}', signal: AbortSignal.timeout(2_000) };
        const list = await fetch(`http://${endpoint}/v3/cluster/member/list`, request)
          .then((response) => response.json() as Promise<MemberList>)
          .catch(() => undefined);
        if (list?.members !== undefined) this.#record(list);
      }
      await sleep(250);
    }
  }

  #record({ header, members }: MemberList): void {
    this.clusterIds.add(header.cluster_id);
    const joining = members.filter(({ name = "", isLearner }) => isLearner === true || name === "");
    const beside = members.length - joining.length <= 1 ? "besideOne" : "besideSeveral";
    this.joiningMax[beside] = Math.max(this.joiningMax[beside], joining.length);
    this.observations++;
  }
}
