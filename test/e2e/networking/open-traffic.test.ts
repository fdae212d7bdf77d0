// Open traffic between two hosts' pods, while Flannel or Calico restarts with and without its store.
// Flannel's other host runs upstream's flanneld where there is one. KUBUN_PROGRAM tests another
// executable.
//
// @long
// @reads src/flannel/ src/calico/ src/components/flannel/ src/components/calico/ src/testing/traffic/
import { expect, test } from "bun:test";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { lacks, unmet } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { program, until } from "../support/cluster.ts";
import { LabApi } from "../support/flannel/api.ts";
import { Daemon } from "../support/flannel/daemon.ts";
import { flanneld, upstreamFlanneld } from "../support/flannel/flanneld.ts";
import { Lab, type LabHost } from "../support/flannel/hosts.ts";
import { Net, type Program } from "../support/flannel/net.ts";
import { LabStore } from "../support/flannel/store.ts";
import {
  OpenStreams,
  RESOLVER_PORT,
  STREAM_PORT,
  type StreamEnd,
} from "../support/open-streams.ts";

const TIMEOUT = 600_000;
const kubun = process.env.KUBUN_PROGRAM ? [process.env.KUBUN_PROGRAM] : program;
const isSkipped = lacks("root", "ip", "nft", "conntrack", "curl", "etcdctl");

const statusOf = async (host: LabHost, port: number, path: string): Promise<number> =>
  Number(
    (await host.run(["curl", "-so/dev/null", "-w%{http_code}", `127.0.0.1:${port}${path}`])).stdout,
  );

const ours: Program = { name: "kubun", command: [...kubun, "flannel"] };
const peer: Program = unmet(upstreamFlanneld) ? ours : { name: "flanneld", command: [flanneld] };

for (const type of ["udp", "vxlan", "host-gw"])
  test.skipIf(isSkipped)(
    `Flannel's ${type} backend fails no connection in restarts, beside ${peer.name}`,
    async () => {
      // flanneld's udp backend has no IPv6.
      const hasIPv6 = type !== "udp" || peer === ours;
      const ipv6 = hasIPv6 && { EnableIPv6: true, IPv6Network: "fd05::/48" };
      await using net = await Net.open("kubun", { Backend: { Type: type }, ...ipv6 });
      const subject = await net.join("a", ours);
      const ends: StreamEnd[] = [];
      for (const { host } of [subject, await net.join("b", peer)]) {
        const pod = await host.pod();
        const addresses = [pod.address!, ...(hasIPv6 ? [pod.addressV6!] : [])];
        ends.push({ agent: net.lab.agent(pod.name), addresses });
      }
      const streams = await OpenStreams.between(ends[0]!, ends[1]!);
      const health = (path: string) => statusOf(subject.host, 10_250, path);
      const failures = await streams.failuresDuring(async () => {
        for (const signal of ["SIGTERM", "SIGKILL", "SIGTERM"] as const) {
          await subject.flannel.end(signal);
          await subject.start();
          await streams.flowing();
        }
        await net.store.kill();
        await until("a stale view to show", async () => (await health("/readyz")) === 500);
        await streams.flowing();
        expect(await health("/healthz")).toBe(200);
        await subject.flannel.end("SIGTERM");
        const started = subject.start();
        await until("Flannel to listen", async () => (await health("/healthz")) === 200);
        if (type !== "udp") await streams.flowing();
        await net.store.start();
        await started;
      });
      // The udp backend carries the packets itself.
      const isLostDatagram = (failure: string): boolean =>
        type === "udp" && /^\w+ (udp|dns) .* timeout$/.test(failure);
      expect(failures.filter((failure) => !isLostDatagram(failure))).toEqual([]);
    },
    TIMEOUT,
  );

const DENIED_PORT = 9090;
const LATER_DENIED_PORT = 9091;

/** Admits traffic to these ports only. */
const policyFor = (ports: readonly number[]): string =>
  JSON.stringify({
    apiVersion: "projectcalico.org/v3",
    kind: "GlobalNetworkPolicy",
    metadata: { name: "ports" },
    spec: {
      selector: "all()",
      ingress: ["TCP", "UDP"].map((protocol) => ({
        action: "Allow",
        protocol,
        destination: { ports },
      })),
      egress: [{ action: "Allow" }],
    },
  });

/** A host of the lab with `calico node` and one pod. */
class CalicoHost {
  readonly host: LabHost;
  readonly #api: LabApi;
  readonly #env: Record<string, string>;
  #node: Daemon | undefined;

  /** @param env selects the datastore */
  constructor(host: LabHost, api: LabApi, env: Record<string, string>) {
    this.host = host;
    this.#api = api;
    this.#env = {
      ...env,
      NODENAME: host.name,
      IP: host.address,
      IP6: "autodetect",
      CALICO_IPV4POOL_CIDR: "10.65.0.0/16",
      CALICO_IPV6POOL_CIDR: "fd65::/48",
    };
    for (const name of ["lib", "run"]) mkdirSync(join(host.dir, name));
  }

  start(): void {
    const { lab, name, dir } = this.host;
    const command = this.#calico("calico", "node", `--kubeconfig=${this.#api.kubeconfig}`);
    const inside = lab.machine.inside(this.host.inside(command));
    this.#node = new Daemon(`${name}: calico node`, inside, join(dir, "log"), this.#env);
    lab.daemons.push(this.#node);
  }

  ready(): Promise<void> {
    return this.#node!.until("readiness", async () => (await this.status("/readyz")) === 200);
  }

  async restart(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    await this.#node!.end(signal);
    this.start();
  }

  status(path: string): Promise<number> {
    return statusOf(this.host, 9091, path);
  }

  async apply(stdin: string): Promise<void> {
    await this.host.ok(this.#calico("calicoctl", "apply", "-f", "-"), { env: this.#env, stdin });
  }

  async addPod(): Promise<StreamEnd> {
    const { lab, name: nodeName } = this.host;
    const name = `pod-${nodeName}`;
    const { ETCD_ENDPOINTS } = this.#env;
    await lab.netns(name);
    const spec = { nodeName, containers: [{ name: "c", image: "c" }] };
    const pod = { apiVersion: "v1", kind: "Pod", metadata: { name }, spec };
    if (!ETCD_ENDPOINTS) await this.#api.kubectl(["create", "-f", "-"], JSON.stringify(pod));
    const config = {
      cniVersion: "1.0.0",
      name: "lab",
      type: "calico",
      nodename: nodeName,
      ipam: { type: "calico-ipam", assign_ipv6: "true" },
      ...(ETCD_ENDPOINTS
        ? { etcd_endpoints: ETCD_ENDPOINTS }
        : { datastore_type: "kubernetes", kubernetes: { kubeconfig: this.#api.kubeconfig } }),
    };
    const env = {
      CNI_COMMAND: "ADD",
      CNI_CONTAINERID: name,
      CNI_NETNS: `/run/netns/${name}`,
      CNI_IFNAME: "eth0",
      ...(!ETCD_ENDPOINTS && { CNI_ARGS: `K8S_POD_NAMESPACE=default;K8S_POD_NAME=${name}` }),
    };
    const stdin = JSON.stringify(config);
    const result = JSON.parse(await this.host.ok(this.#calico("calico", "cni"), { env, stdin }));
    const addresses: string[] = result.ips.map(
      (ip: { address: string }) => ip.address.split("/")[0],
    );
    const status = JSON.stringify({ status: { podIPs: addresses.map((ip) => ({ ip })) } });
    if (!ETCD_ENDPOINTS)
      await this.#api.kubectl([
        "patch",
        "pod",
        name,
        "--subresource=status",
        "--type=merge",
        "-p",
        status,
      ]);
    return { agent: lab.agent(name), addresses };
  }

  /** The lab's hosts share a file system, so each gets Calico's directories of its own. */
  #calico(...args: string[]): string[] {
    const { dir } = this.host;
    const mounts = `mkdir -p /run/calico; mount --bind ${dir}/run /run/calico; mount --bind ${dir}/lib /var/lib`;
    return ["unshare", "--mount", "sh", "-ec", `${mounts}; exec "$@"`, "sh", ...kubun, ...args];
  }
}

for (const datastore of ["etcd", "kubernetes"])
  test.skipIf(isSkipped)(
    `Calico on ${datastore} loses no packet and leaks none in restarts`,
    async () => {
      await using lab = await Lab.open();
      const store = new LabStore(lab, "kubun");
      await store.start();
      const api = await LabApi.start(lab, store, {}, { a: ["10.1.1.0/24"], b: ["10.1.2.0/24"] });
      await api.kubectl(["create", "serviceaccount", "default"]);
      const isEtcd = datastore === "etcd";
      if (!isEtcd)
        await api.kubectl(
          ["create", "-f", "-"],
          await lab.machine.ok([...kubun, "calico", "crds"]),
        );
      const env: Record<string, string> = isEtcd
        ? { ETCD_ENDPOINTS: store.endpoint }
        : { DATASTORE_TYPE: "kubernetes", KUBECONFIG: api.kubeconfig };
      const a = new CalicoHost(await lab.host("a"), api, env);
      const b = new CalicoHost(await lab.host("b"), api, env);
      for (const host of [a, b]) host.start();
      await Promise.all([a.ready(), b.ready()]);
      const allowed = [STREAM_PORT, RESOLVER_PORT];
      await a.apply(policyFor([...allowed, LATER_DENIED_PORT]));
      const server = await a.addPod();
      const client = await b.addPod();
      const streams = await OpenStreams.between(server, client);
      const at = (port: number) => ({ protocol: "udp", ip: server.addresses[0]!, port }) as const;
      for (const port of [DENIED_PORT, LATER_DENIED_PORT])
        await server.agent.call("serve", at(port).ip, port, "pod");
      const ask = (port: number) => client.agent.call("askOnce", at(port), 1000);
      await eventually(async () => expect(await ask(LATER_DENIED_PORT)).toBe("pod"));
      await eventually(async () => expect(await ask(DENIED_PORT)).toBe("timeout"));
      const options = { period: 10, timeout: 1000, isFresh: true };
      await client.agent.call("startStream", "denied", at(DENIED_PORT), options);

      const datastoreServer = isEtcd
        ? { kill: () => store.kill(), start: () => store.start() }
        : { kill: () => api.kill(), start: () => api.startServer() };
      const failures = await streams.failuresDuring(async () => {
        for (const signal of ["SIGTERM", "SIGKILL"] as const) {
          await a.restart(signal);
          await Promise.all([a.ready(), b.ready()]);
          await streams.flowing();
        }
        await datastoreServer.kill();
        await until("a stale view to show", async () => (await a.status("/readyz")) === 500);
        await eventually(async () => expect(await a.status("/healthz")).toBe(200));
        await a.restart("SIGTERM");
        await streams.flowing();
        await datastoreServer.start();
        await Promise.all([a.ready(), b.ready()]);
        if (!isEtcd) return;
        await api.kill();
        await a.restart("SIGTERM");
        await a.apply(policyFor(allowed));
        await eventually(async () => expect(await ask(LATER_DENIED_PORT)).toBe("timeout"));
      });
      expect(failures).toEqual([]);
      expect(Object.keys(await client.agent.call("stopStream", "denied"))).toEqual(["timeout"]);
    },
    TIMEOUT,
  );
