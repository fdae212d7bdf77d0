// An apiserver on the lab's switch, and hosts of the lab as its nodes: flannel
// runs there as the service account of its DaemonSet.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { writeKubeconfig } from "../../../../src/cluster/credentials/kubeconfig/kubeconfig.ts";
import { Pki } from "../../../../src/cluster/credentials/pki.ts";
import { program } from "../cluster.ts";
import { kubectlOnPath } from "../tools.ts";
import { Daemon } from "./daemon.ts";
import type { Lab } from "./hosts.ts";
import type { LabStore } from "./store.ts";

const PORT = 6443;
const NAMESPACE = "kube-flannel";

/** What the account may do, as upstream's manifest has it. */
const role = [
  { apiGroups: [""], resources: ["pods"], verbs: ["get"] },
  { apiGroups: [""], resources: ["nodes"], verbs: ["get", "list", "watch"] },
  { apiGroups: [""], resources: ["nodes/status"], verbs: ["patch"] },
];

export class LabApi {
  readonly #lab: Lab;
  /** The administrator's. */
  readonly kubeconfig: string;
  readonly server: string;
  #command: readonly string[] = [];
  #daemon: Daemon | undefined;
  /** Where a pod of flannel finds the apiserver and its configuration. */
  readonly #env: Record<string, string>;

  private constructor(lab: Lab) {
    this.#lab = lab;
    this.kubeconfig = join(lab.dir, "admin.kubeconfig");
    this.server = `https://${lab.address}:${PORT}`;
    this.#env = {
      KUBERNETES_SERVICE_HOST: lab.address,
      KUBERNETES_SERVICE_PORT: String(PORT),
      POD_NAMESPACE: NAMESPACE,
      FLANNELD_NET_CONFIG_PATH: join(lab.dir, "net-conf.json"),
    };
  }

  /**
   * @param netConf net-conf.json
   * @param nodes the subnets of each
   */
  static async start(
    lab: Lab,
    store: LabStore,
    netConf: unknown,
    nodes: Readonly<Record<string, readonly string[]>>,
  ): Promise<LabApi> {
    const api = new LabApi(lab);
    const dir = join(lab.dir, "pki");
    const pki = Pki.open(dir);
    await pki.serviceAccountKeys();
    pki.leaf({
      name: "apiserver",
      commonName: "kube-apiserver",
      hosts: ["localhost", "127.0.0.1", lab.address],
    });
    const admin = pki.leaf({
      name: "admin",
      commonName: "kubernetes-admin",
      organizations: ["system:masters"],
    });
    await writeKubeconfig(api.kubeconfig, {
      server: api.server,
      caPem: pki.ca.cert,
      name: "admin",
      certPem: admin.cert,
      keyPem: admin.key,
    });
    const file = (name: string) => join(dir, name);
    const flags = {
      "etcd-servers": store.endpoint,
      "bind-address": lab.address,
      "secure-port": PORT,
      "tls-cert-file": file("apiserver.crt"),
      "tls-private-key-file": file("apiserver.key"),
      "client-ca-file": file("ca.crt"),
      "service-account-key-file": file("sa.pub"),
      "service-account-signing-key-file": file("sa.key"),
      "service-account-issuer": "https://kubernetes.default.svc.cluster.local",
      "service-cluster-ip-range": "10.96.0.0/16,fd96::/112",
      "authorization-mode": "Node,RBAC",
    };
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    api.#command = lab.machine.inside([...program, "apiserver", ...args]);
    await api.startServer();
    writeFileSync(api.#env.FLANNELD_NET_CONFIG_PATH!, JSON.stringify(netConf));
    await api.#objects(nodes);
    return api;
  }

  /** Resolves when it is ready. */
  async startServer(): Promise<void> {
    const lab = this.#lab;
    this.#daemon = new Daemon("apiserver", this.#command, join(lab.dir, "apiserver.log"));
    lab.daemons.push(this.#daemon);
    await this.#daemon.until(
      "it to be ready",
      async () => (await lab.machine.run(["curl", "-fsSk", `${this.server}/readyz`])).code === 0,
    );
  }

  async kill(): Promise<void> {
    await this.#daemon!.end("SIGKILL");
  }

  async #objects(nodes: Readonly<Record<string, readonly string[]>>): Promise<void> {
    const metadata = { name: "flannel" };
    const subject = { kind: "ServiceAccount", name: "flannel", namespace: NAMESPACE };
    const rbac = "rbac.authorization.k8s.io";
    const items = [
      { apiVersion: "v1", kind: "Namespace", metadata: { name: NAMESPACE } },
      { apiVersion: "v1", kind: "ServiceAccount", metadata: { ...metadata, namespace: NAMESPACE } },
      { apiVersion: `${rbac}/v1`, kind: "ClusterRole", metadata, rules: role },
      {
        apiVersion: `${rbac}/v1`,
        kind: "ClusterRoleBinding",
        metadata,
        subjects: [subject],
        roleRef: { apiGroup: rbac, kind: "ClusterRole", name: "flannel" },
      },
      ...Object.entries(nodes).flatMap(nodeWithPod),
    ];
    await this.kubectl(
      ["apply", "-f", "-"],
      JSON.stringify({ apiVersion: "v1", kind: "List", items }),
    );
    const token = await this.kubectl(["create", "token", "flannel", "-n", NAMESPACE]);
    // Where the kubelet puts it into each container: /run is the machine's own.
    const secrets = "/run/secrets/kubernetes.io/serviceaccount";
    const [tokenFile, caFile] = [join(this.#lab.dir, "token"), join(this.#lab.dir, "pki/ca.crt")];
    writeFileSync(tokenFile, token.trim());
    await this.#lab.machine.ok([
      "sh",
      "-c",
      `mkdir -p ${secrets} && cp ${tokenFile} ${secrets}/token && cp ${caFile} ${secrets}/ca.crt`,
    ]);
  }

  /** kubectl as the administrator; returns what it printed. */
  kubectl(args: readonly string[], stdin?: string): Promise<string> {
    const env = { KUBECONFIG: this.kubeconfig, HOME: this.#lab.dir };
    return this.#lab.machine.ok([kubectlOnPath(), ...args], {
      env,
      ...(stdin === undefined ? {} : { stdin }),
    });
  }

  /** What flannel's container on a node has in its environment. */
  envOf(node: string): Record<string, string> {
    return { ...this.#env, POD_NAME: podOf(node) };
  }
}

const podOf = (node: string) => `kube-flannel-ds-${node}`;

/** A node with its subnets, and flannel's pod on it. */
const nodeWithPod = ([name, podCIDRs]: [string, readonly string[]]) => [
  { apiVersion: "v1", kind: "Node", metadata: { name }, spec: { podCIDR: podCIDRs[0], podCIDRs } },
  {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: podOf(name), namespace: NAMESPACE },
    spec: {
      nodeName: name,
      serviceAccountName: "flannel",
      hostNetwork: true,
      containers: [{ name: "kube-flannel", image: "flannel" }],
    },
  },
];
