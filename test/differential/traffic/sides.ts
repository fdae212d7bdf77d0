// A node for each kube-proxy of the comparison. All have the same name and addresses, with clients
// and backends of their own, and follow one API server.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Family } from "../../../src/api/rules/ip.ts";
import type { TrafficAgent } from "../../../src/testing/traffic/agent.ts";
import { program } from "../../e2e/support/cluster.ts";
import { condaDirectory } from "../../e2e/support/conda-forge.ts";
import { Daemon } from "../../e2e/support/flannel/daemon.ts";
import type { Lab, LabHost } from "../../e2e/support/flannel/hosts.ts";
import { upstream, versionsOf } from "../setup.ts";
import { addressIn, BACKEND_PORT, backendAddress, backends, NODE } from "./model.ts";

export const families: readonly Family[] = ["IPv4", "IPv6"];
export const sideNames = ["upstream", "nftables", "userspace"] as const;
export type SideName = (typeof sideNames)[number];

/** The clients have the addresses from 100 on, as pods and as outsiders. */
export const CLIENTS = 12;
export const RESOLVER_PORT = 5353;

export const coredns = join(condaDirectory("coredns"), "bin/coredns");
const kubun = process.env.KUBUN_PROGRAM ? [process.env.KUBUN_PROGRAM] : program;

const addAddress = (ip: string, device: string): string =>
  `address add ${ip}/${ip.includes(":") ? 64 : 24} dev ${device}`;

export class Side {
  readonly name: SideName;
  readonly host: LabHost;
  readonly client: TrafficAgent;
  readonly #kubeconfig: string;
  readonly #daemons = new Map<string, Daemon>();

  private constructor(name: SideName, host: LabHost, kubeconfig: string) {
    this.name = name;
    this.host = host;
    this.client = host.lab.agent(`${name}-clients`);
    this.#kubeconfig = kubeconfig;
  }

  static async create(lab: Lab, name: SideName, kubeconfig: string): Promise<Side> {
    const host = await lab.host(name);
    const clients = Array.from({ length: CLIENTS }, (_, i) => 100 + i);
    const links = [
      { link: "backends", networks: ["backend"], hosts: backends.map((_, i) => 10 + i) },
      { link: "clients", networks: ["pod", "outside"], hosts: clients },
    ] as const;
    const noDad = "echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad";
    await host.ok(["sh", "-c", noDad]);
    for (const { link, networks, hosts } of links) {
      const netns = `${name}-${link}`;
      const addresses = (n: number): string[] =>
        networks.flatMap((network) => families.map((family) => addressIn(network, family, n)));
      await lab.netns(netns);
      await lab.machine.ok(["ip", "netns", "exec", netns, "sh", "-c", noDad]);
      await lab.ip(
        [
          `link add ${link} up type veth peer name eth0 netns ${netns}`,
          ...addresses(1).map((ip) => addAddress(ip, link)),
        ],
        name,
      );
      await lab.ip(
        [
          "link set eth0 up",
          ...hosts.flatMap(addresses).map((ip) => addAddress(ip, "eth0")),
          ...families.map((family) => `route add default via ${addressIn(networks[0], family, 1)}`),
        ],
        netns,
      );
    }
    const server = lab.agent(`${name}-backends`);
    for (const family of families)
      for (const backend of backends)
        await server.call("serve", backendAddress(backend, family), BACKEND_PORT, backend);
    return new Side(name, host, kubeconfig);
  }

  startProxy(): void {
    const config = this.#write("kube-proxy.json", {
      apiVersion: "kubeproxy.config.k8s.io/v1alpha1",
      kind: "KubeProxyConfiguration",
      clientConnection: { kubeconfig: this.#kubeconfig },
      hostnameOverride: NODE,
      clusterCIDR: "10.99.0.0/16,fd99::/48",
      mode: this.name === "userspace" ? "userspace" : "nftables",
      nodePortAddresses: ["10.98.0.0/24", "fd98::/64"],
      nftables: { minSyncPeriod: "20ms" },
      // These would change the whole machine.
      conntrack: { maxPerCore: 0, tcpEstablishedTimeout: "0s", tcpCloseWaitTimeout: "0s" },
    });
    const ours = [...kubun, "kube-proxy", `--kubernetes-version=${versionsOf("kube-proxy").kubun}`];
    const command = this.name === "upstream" ? [upstream("kube-proxy")] : ours;
    this.#start("kube-proxy", [...command, `--config=${config}`]);
  }

  startDns(): void {
    const isCoreDns = this.name === "upstream";
    const corefile = this.#write(
      "Corefile",
      `.:53 {
        kubernetes cluster.local in-addr.arpa ip6.arpa {
          ${isCoreDns ? `kubeconfig ${this.#kubeconfig} admin` : ""}
          fallthrough in-addr.arpa ip6.arpa
        }
        forward . ${this.host.lab.address}:${RESOLVER_PORT}
      }\n`,
    );
    const listen = families.map((family) => {
      const ip = addressIn("pod", family, 1);
      return family === "IPv4" ? ip : `[${ip}]`;
    });
    const ours = [...kubun, "kube-dns", `--kubeconfig=${this.#kubeconfig}`, `--listen=${listen}`];
    this.#start("dns", [...(isCoreDns ? [coredns] : ours), `--conf=${corefile}`]);
  }

  startFelix(): void {
    const flags = [`--kubeconfig=${this.#kubeconfig}`, `--node-name=${NODE}`];
    this.#start("felix", [...kubun, "calico", "felix", ...flags]);
  }

  async stop(name: "kube-proxy" | "dns", signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    await this.#daemons.get(name)?.end(signal);
  }

  #write(name: string, content: string | object): string {
    const path = join(this.host.dir, name);
    writeFileSync(path, typeof content === "string" ? content : JSON.stringify(content));
    return path;
  }

  #start(name: string, command: readonly string[]): void {
    const { lab, dir } = this.host;
    const inside = lab.machine.inside(this.host.inside(command));
    const daemon = new Daemon(`${this.name} ${name}`, inside, join(dir, `${name}.log`));
    lab.daemons.push(daemon);
    this.#daemons.set(name, daemon);
  }
}
