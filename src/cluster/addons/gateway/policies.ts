// Finds the network policy or firewall that keeps the gateway's pod from a backend.
import { GATEWAY_POD_NAMESPACE, gatewayPodName } from "../../../api/rules/gateway-pod.ts";
import { FIREWALL_DOUBT } from "../../../api/rules/node-firewall.ts";
import type { ApiTransport } from "../../../client/transport.ts";
import { logger } from "../../../platform/log.ts";
import { waitAtMost } from "../../../platform/time/wait.ts";

/** Each explanation lists the cluster's pods and policies, so a large outage gets only some. */
const MAX_WAITING = 16;
/** Milliseconds after which a failure is reported without its explanation. */
const EXPLAIN_TIMEOUT = 5000;

export class GatewayPolicies {
  readonly #transport: ApiTransport;
  readonly #podName: string;
  #last: Promise<unknown> = Promise.resolve();
  #waiting = 0;

  constructor(transport: ApiTransport, nodeName: string) {
    this.#transport = transport;
    this.#podName = gatewayPodName(nodeName);
  }

  /** Resolves with the rule that denies the pod's connections to an address, if one does. */
  async findDenial(ip: string, port: number): Promise<string | undefined> {
    if (this.#waiting >= MAX_WAITING) return undefined;
    this.#waiting++;
    const denial = this.#last
      .then(() => this.#evaluate(ip, port))
      .catch((err: unknown) => {
        logger("gateway").warn("Failed to evaluate the network policies", { ip, port, err });
        return undefined;
      })
      .finally(() => this.#waiting--);
    this.#last = denial;
    return waitAtMost(denial, EXPLAIN_TIMEOUT);
  }

  async #evaluate(ip: string, port: number): Promise<string | undefined> {
    const { reachability } = await import("../../../calico/felix/reachability.ts");
    const from = { namespace: GATEWAY_POD_NAMESPACE, name: this.#podName };
    const connection = { from, to: ip, protocol: "TCP", port: String(port) } as const;
    const { allowed, unknown, egress, ingress } = await reachability(this.#transport, connection);
    if (unknown?.startsWith(FIREWALL_DOUBT)) return unknown;
    if (allowed || unknown) return undefined;
    return `network policies block the pod ${from.namespace}/${from.name} (egress: ${egress}; ingress: ${ingress})`;
  }
}
