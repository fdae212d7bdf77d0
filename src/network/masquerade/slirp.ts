// Lets pods reach other networks on a kernel without NAT. Their packets are routed to slirp4netns,
// which makes the same connections from sockets of the host.
import { existsSync, writeFileSync } from "node:fs";
import { inNamespace } from "../../platform/linux/netns.ts";
import { ownSysctlRoot } from "../../platform/linux/proc-sys.ts";
import { run } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { IpRoute } from "../iproute.ts";
import { namespaceOf } from "../nft.ts";
import { RoutingTable } from "../routing-table.ts";
import type { Egress, Masquerade, MasqueradeOptions } from "./model.ts";

/** From the benchmarking range (RFC 2544), beside the prefix of a rootless cluster's uplink. */
const PREFIX = "198.19.253";
const RULE_PRIORITY = 92;
/** The priority of the rule for the main table. */
const MAIN_RULE = 32_766;
/** Milliseconds for slirp4netns to create its interface. */
const START_TIMEOUT = 30_000;

/**
 * slirp4netns asks for each pod's address with ARP, as if the pods were on its link. The paths are
 * below /proc/sys.
 */
const proxyArpSysctls = (link: string): Record<string, string> => ({
  [`net/ipv4/conf/${link}/proxy_arp`]: "1",
  [`net/ipv4/neigh/${link}/proxy_delay`]: "0",
});

export class SlirpMasquerade implements Masquerade {
  readonly name = "slirp4netns";
  readonly #options: MasqueradeOptions;
  readonly #link: string;
  readonly #table: RoutingTable;
  /** Set while slirp4netns runs. */
  #helper: { abort: AbortController; exited: Promise<string> } | undefined;

  constructor(options: MasqueradeOptions) {
    this.#options = options;
    this.#link = `kt-${options.id}`;
    this.#table = new RoutingTable(this.#link, options.prefix);
  }

  async isAvailable(): Promise<boolean> {
    if (this.#options.family !== "IPv4" || !which("slirp4netns") || !which("setpriv")) return false;
    const results = await new IpRoute(["unshare", "--net", "--"]).apply("ip", [
      "tuntap add probe mode tap",
      "rule add iif probe table 1",
    ]);
    return results.every(({ failed }) => failed === undefined);
  }

  async ensure({ sources, except }: Egress): Promise<void> {
    if (!this.#helper) await this.#start();
    const errors = await this.#table.sync(
      [`0.0.0.0/0 via ${PREFIX}.2 dev ${this.#link} onlink`, ...except.map((c) => `throw ${c}`)],
      sources.flatMap((cidr) => [
        // The host's own traffic, from its address on the pod bridge, keeps its routes.
        { family: "IPv4", text: `priority ${RULE_PRIORITY} from ${cidr} iif lo goto ${MAIN_RULE}` },
        { family: "IPv4", text: `priority ${RULE_PRIORITY + 1} from ${cidr}` },
      ]),
    );
    if (errors.length > 0) throw new Error(errors.join("; "));
  }

  async stop(): Promise<void> {
    const helper = this.#helper;
    helper?.abort.abort();
    await helper?.exited;
  }

  async remove(): Promise<void> {
    if (this.#options.family !== "IPv4") return;
    await this.#table.clear();
    await new IpRoute(this.#options.prefix).apply("ip", [`link del ${this.#link}`]);
  }

  #inHost<R>(visit: () => R): R {
    const namespace = namespaceOf(this.#options.prefix);
    return namespace ? inNamespace("net", namespace, visit) : visit();
  }

  async #start(): Promise<void> {
    const { prefix } = this.#options;
    await this.remove();
    const abort = new AbortController();
    const command = [
      // It must not outlive this process, whose successor starts another.
      ...["setpriv", "--pdeathsig=KILL", "slirp4netns", "--disable-host-loopback"],
      ...[`--cidr=${PREFIX}.0/24`, "--netns-type=path", "/proc/self/ns/net", this.#link],
    ];
    const exited = run([...prefix, ...command], { signal: abort.signal })
      .then(({ stderr }) => stderr.trim().split("\n").at(-1)!, String)
      .finally(() => {
        this.#helper = undefined;
      });
    this.#helper = { abort, exited };
    const sysctls = Object.entries(proxyArpSysctls(this.#link));
    const hasLink = (): boolean =>
      this.#inHost(() => sysctls.every(([key]) => existsSync(`/proc/sys/${key}`)));
    await pollUntil(() => !this.#helper || hasLink(), { interval: 10, timeout: START_TIMEOUT });
    if (!hasLink()) {
      abort.abort();
      throw new Error(`slirp4netns did not start: ${await exited}`);
    }
    for (const [key, value] of sysctls)
      this.#inHost(() => writeFileSync(`${ownSysctlRoot()}/${key}`, value));
    await new IpRoute(prefix).applyOrThrow("ip", [`link set ${this.#link} up`]);
  }
}
