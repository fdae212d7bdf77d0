// A cluster put together from separate processes, each with upstream's flags
// and upstream's identity, as an administrator without `up` would do it.
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { nthAddressInCidr } from "../../../src/api/rules/ip.ts";
import { writeKubeconfig } from "../../../src/cluster/credentials/kubeconfig/kubeconfig.ts";
import { type KeyPair, Pki } from "../../../src/cluster/credentials/pki.ts";
import { nodeAddress } from "../../../src/cluster/machine/address.ts";
import { removeBridge } from "../../../src/cluster/machine/bridge.ts";
import { restoreHostSettings } from "../../../src/cluster/machine/machine.ts";
import { shareMounts } from "../../../src/cluster/machine/shared-mounts.ts";
import { forwardingSysctlsV4, setSysctl } from "../../../src/cluster/machine/sysctls.ts";
import { removeAllPods } from "../../../src/kubelet/mod.ts";
import { bridge, bridgePlugin, prepareBridge } from "../../../src/network/bridge.ts";
import { writeCniConfig } from "../../../src/network/cni.ts";
import { removeCgroup } from "../../../src/platform/linux/cgroup.ts";
import { freePorts } from "../../../src/testing/ports.ts";
import { ok, type Result, run } from "./cluster.ts";
import {
  allPorts,
  componentSpecs,
  criFlags,
  kubun,
  type Layout,
  onBun,
} from "./component-flags.ts";
import { ComponentProcess, type ComponentSpec } from "./component-process.ts";
import { kubectlOnPath } from "./tools.ts";

export type ComponentsOptions = Pick<Layout, "store" | "kubeletCertificate"> &
  Partial<Pick<Layout, "plane">>;

/**
 * Client certificates: file, user, groups. None is a member of system:masters but the
 * administrator's.
 */
const allIdentities: [file: string, user: string, ...groups: string[]][] = [
  ["admin", "kubernetes-admin", "system:masters"],
  ["kube-controller-manager", "system:kube-controller-manager"],
  ["kube-scheduler", "system:kube-scheduler"],
  ["kube-proxy", "system:kube-proxy"],
  ["coredns", "system:coredns"],
  ["monitoring", "prometheus", "system:monitoring"],
  ["apiserver-kubelet-client", "kube-apiserver-kubelet-client"],
];

// Networks are drawn per cluster, apart from those of TestCluster.
const draw = () => randomBytes(1)[0]! % 200;

export class ComponentCluster implements AsyncDisposable {
  readonly id = randomBytes(4).toString("hex");
  readonly dir = mkdtempSync(join(tmpdir(), "kubun-components-"));
  readonly runDir = `/run/kubun/${this.id}`;
  readonly node = `node-${this.id}`;
  readonly table = `kubun-proxy-${this.id}`;
  readonly cgroup = `/kubun-${this.id}`;
  readonly podCidr = `10.${20 + draw()}.${draw()}.0/24`;
  readonly serviceCidr = `172.31.${draw()}.0/24`;
  readonly ip = nodeAddress()!;
  readonly processes = new Map<string, ComponentProcess>();
  readonly #options: ComponentsOptions;
  #ports!: Layout["ports"];
  #pki!: Pki;
  #monitoring!: KeyPair;

  private constructor(options: ComponentsOptions) {
    this.#options = options;
  }

  /** Starts everything at once: each waits for what it needs. */
  static async start(options: ComponentsOptions): Promise<ComponentCluster> {
    const cluster = new ComponentCluster(options);
    try {
      await cluster.#prepare();
      for (const spec of componentSpecs(cluster.#layout())) cluster.#add(spec);
      for (const p of cluster.processes.values()) p.start();
      await cluster.process("kube-apiserver").ready();
      await cluster.#addons();
      await Promise.all([...cluster.processes.values()].map((p) => p.ready()));
    } catch (e) {
      await cluster[Symbol.asyncDispose]();
      throw e;
    }
    return cluster;
  }

  get kubeconfig(): string {
    return this.kubeconfigOf("admin");
  }

  /** The kubeconfig that a component uses. */
  kubeconfigOf(name: string): string {
    return join(this.dir, `${name}.kubeconfig`);
  }

  get criSocket(): string {
    return `${this.runDir}/cri.sock`;
  }

  get server(): string {
    return `https://${this.ip}:${this.#ports.api}`;
  }

  process(name: string): ComponentProcess {
    return this.processes.get(name)!;
  }

  /**
   * Ends a component and starts another program in its place, with the same flags.
   * @param flags further ones, or what ours has and the other does not (undefined)
   */
  async replace(
    name: string,
    program: string,
    flags: Record<string, string | undefined> = {},
  ): Promise<void> {
    const before = this.process(name);
    await before.end("SIGTERM");
    const kept = before.spec.command.filter(
      (word) => word.startsWith("--") && !(word.slice(2).split("=")[0]! in flags),
    );
    const more = Object.entries(flags).flatMap(([flag, value]) =>
      value === undefined ? [] : [`--${flag}=${value}`],
    );
    await this.#put({ ...before.spec, command: [program, ...kept, ...more] });
  }

  /** Starts what was there before `replace`. */
  async restore(name: string): Promise<void> {
    await this.process(name).end("SIGTERM");
    await this.#put(componentSpecs(this.#layout()).find((spec) => spec.name === name)!);
  }

  async #put(spec: ComponentSpec): Promise<void> {
    this.#add(spec);
    this.process(spec.name).start();
    await this.process(spec.name).ready();
    // As upstream, a leader exits when the API server is down for longer than its lease.
    const ended = [...this.processes.values()].filter((p) => !p.running);
    for (const p of ended) p.start();
    await Promise.all(ended.map((p) => p.ready()));
  }

  /** kubectl with the credentials of a component, or of the administrator. */
  tryKubectl(args: string[], as = "admin"): Promise<Result> {
    return run([kubectlOnPath(), ...args], {
      env: { KUBECONFIG: this.kubeconfigOf(as), HOME: this.dir },
    });
  }

  /** kubectl that has to succeed; returns what it printed. */
  async kubectl(args: string[]): Promise<string> {
    const r = await this.tryKubectl(args);
    if (r.code !== 0)
      throw new Error(`kubectl ${args.join(" ")}: exit code ${r.code}\n${r.stdout}${r.stderr}`);
    return r.stdout;
  }

  /** The ends of all logs, for error messages. */
  logs(): string {
    return [...this.processes.values()]
      .map((p) => `== ${p.name}\n${p.log().split("\n").slice(-15).join("\n")}`)
      .join("\n");
  }

  #add(spec: ComponentSpec): void {
    this.processes.set(spec.name, new ComponentProcess(spec, join(this.dir, `${spec.name}.log`)));
  }

  async #prepare(): Promise<void> {
    const ports = freePorts(allPorts.length);
    this.#ports = Object.fromEntries(allPorts.map((n, i) => [n, ports[i]])) as Layout["ports"];
    mkdirSync(this.runDir, { recursive: true });
    this.#pki = Pki.open(join(this.dir, "pki"));
    await this.#pki.serviceAccountKeys();
    const hosts = [
      "localhost",
      "127.0.0.1",
      this.ip,
      nthAddressInCidr(this.serviceCidr, 1),
      "kubernetes.default.svc",
    ];
    this.#pki.leaf({ name: "apiserver", commonName: "kube-apiserver", hosts });
    const kubelet = { commonName: `system:node:${this.node}`, organizations: ["system:nodes"] };
    this.#pki.leaf({ name: "kubelet-serving", ...kubelet, hosts: [this.node, this.ip] });
    const identities: typeof allIdentities = [
      ...allIdentities,
      ["kubelet", kubelet.commonName, ...kubelet.organizations],
    ];
    for (const [name, user, ...groups] of identities) {
      const pair = this.#pki.leaf({ name, commonName: user, organizations: groups });
      const identity = { name: user, certPem: pair.cert, keyPem: pair.key };
      await writeKubeconfig(this.kubeconfigOf(name), {
        server: this.server,
        caPem: this.#pki.ca.cert,
        ...identity,
      });
      if (name === "monitoring") this.#monitoring = pair;
    }
    shareMounts();
    for (const [key, value] of Object.entries({ ...forwardingSysctlsV4, ...bridge.sysctls }))
      setSysctl(key, value);
    const node = {
      clusterId: this.id,
      podCidr: this.podCidr,
      clusterPodCidr: this.podCidr,
      ipamDir: join(this.dir, "ipam"),
    };
    await prepareBridge(node);
    writeCniConfig(join(this.dir, "net.d"), [bridgePlugin(node)]);
  }

  #layout(): Layout {
    const { id, dir, runDir, node, ip, table, cgroup, podCidr, serviceCidr, dnsIp, criSocket } =
      this;
    return {
      id,
      dir,
      runDir,
      node,
      ip,
      table,
      cgroup,
      podCidr,
      serviceCidr,
      dnsIp,
      criSocket,
      plane: onBun,
      ...this.#options,
      ports: this.#ports,
      monitoring: this.#monitoring,
      pki: (file) => join(dir, "pki", file),
      kubeconfig: (name) => this.kubeconfigOf(name),
    };
  }

  get dnsIp(): string {
    return nthAddressInCidr(this.serviceCidr, 10);
  }

  /**
   * What an administrator applies: the DNS server's Service, the RuntimeClass, and the permission
   * to use kubelets' APIs.
   */
  async #addons(): Promise<void> {
    const inSystem = { name: "kube-dns", namespace: "kube-system" };
    const protocols = ["UDP", "TCP"].map((protocol) => ({
      name: `dns-${protocol.toLowerCase()}`,
      protocol,
    }));
    const objects = [
      {
        apiVersion: "node.k8s.io/v1",
        kind: "RuntimeClass",
        metadata: { name: "bun" },
        handler: "bun",
      },
      {
        apiVersion: "rbac.authorization.k8s.io/v1",
        kind: "ClusterRoleBinding",
        metadata: { name: "kube-apiserver-kubelet-client" },
        roleRef: {
          apiGroup: "rbac.authorization.k8s.io",
          kind: "ClusterRole",
          name: "system:kubelet-api-admin",
        },
        subjects: [
          {
            apiGroup: "rbac.authorization.k8s.io",
            kind: "User",
            name: "kube-apiserver-kubelet-client",
          },
        ],
      },
      {
        apiVersion: "v1",
        kind: "Service",
        metadata: inSystem,
        spec: { clusterIP: this.dnsIp, ports: protocols.map((p) => ({ ...p, port: 53 })) },
      },
      {
        apiVersion: "discovery.k8s.io/v1",
        kind: "EndpointSlice",
        metadata: { ...inSystem, labels: { "kubernetes.io/service-name": "kube-dns" } },
        addressType: "IPv4",
        endpoints: [{ addresses: [this.ip] }],
        ports: protocols.map((p) => ({ ...p, port: this.#ports.dns })),
      },
    ];
    const file = join(this.dir, "addons.json");
    writeFileSync(file, JSON.stringify({ apiVersion: "v1", kind: "List", items: objects }));
    await this.kubectl(["apply", "-f", file]);
  }

  /** What of this cluster is left on the machine; nothing after it was disposed of. */
  async leftovers(): Promise<string[]> {
    const found = async (...command: string[]) =>
      (await ok(command))
        .split("\n")
        .filter((l) => l.includes(this.id) || l.includes(this.podCidr));
    const mounts = readFileSync("/proc/self/mountinfo", "utf8").split("\n");
    const mine = (l: string) => l.includes(this.dir) || l.includes(this.runDir);
    return [
      ...(await found("ip", "-o", "link")),
      ...(await found("ip", "route")),
      ...(await found("nft", "list", "tables")),
      ...(await found("find", "/sys/fs/cgroup", "-maxdepth", "2", "-name", `*${this.id}*`)),
      ...mounts.filter(mine),
      ...(await ok(["ps", "-eo", "args"]))
        .split("\n")
        .filter((l) => mine(l) && !l.startsWith("ps ")),
      ...[this.dir, this.runDir].filter(existsSync),
    ];
  }

  /** Every step is tried even if earlier ones fail, and all failures are reported. */
  async [Symbol.asyncDispose](): Promise<void> {
    const failures: unknown[] = [];
    const step = async (run: () => unknown) => {
      try {
        await run();
      } catch (error) {
        failures.push(error);
      }
    };
    await step(() =>
      Promise.all(
        [...this.processes.values()].filter((p) => p.running).map((p) => p.end("SIGKILL")),
      ),
    );
    // Only what has a process was prepared far enough to need these.
    if (this.processes.size > 0) {
      await step(() => ok(kubun("cri", { ...criFlags(this.#layout()), cleanup: true })));
      await step(() => ok(kubun("proxy", { "nftables-table": this.table, cleanup: true })));
      await step(() => removeAllPods({ rootDir: join(this.dir, "kubelet") }));
      // Upstream's kubelet bind-mounts its directory onto itself.
      await step(() => run(["umount", "--recursive", "--quiet", join(this.dir, "kubelet")]));
    }
    await step(() => removeBridge(this.id));
    await step(() =>
      bridge.remove({ clusterId: this.id, clusterPodCidr: this.podCidr, runDir: this.runDir }),
    );
    // On a busy machine, a killed process is slow to leave its cgroup.
    await step(() => removeCgroup(this.cgroup, 20_000));
    for (const dir of [this.runDir, this.dir])
      await step(() => rmSync(dir, { recursive: true, force: true }));
    await step(restoreHostSettings);
    if (failures.length > 0)
      throw new Error(`the cluster left something behind:\n${failures.join("\n")}`, {
        cause: failures[0],
      });
  }
}
