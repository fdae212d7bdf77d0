// Checks that a cluster's built-in Ingress behaves as a controller's pod would.
import { expect } from "bun:test";
import { join } from "node:path";
import { eventually } from "../../../src/testing/until.ts";
import { until } from "./cluster.ts";

export const OLDER_VERSION = "1.35";
const NEWER_VERSION = "1.36";

const SERVER = `Bun.serve({
  port: 8080,
  idleTimeout: 0,
  fetch(request, server) {
    if (server.upgrade(request)) return;
    if (!request.url.endsWith("/stream")) return new Response(process.env.HOSTNAME);
    return new Response(new ReadableStream({ start: (stream) => stream.enqueue("first") }));
  },
  websocket: { message: (socket, text) => socket.send(text) },
})`;

const labels = { app: "web" };
const workload = [
  {
    apiVersion: "apps/v1",
    kind: "DaemonSet",
    metadata: { name: "web" },
    spec: {
      selector: { matchLabels: labels },
      template: {
        metadata: { labels },
        spec: {
          terminationGracePeriodSeconds: 0,
          tolerations: [{ operator: "Exists" }],
          containers: [
            {
              name: "web",
              image: "kubun.dev/bun",
              args: ["-e", SERVER],
              readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1, failureThreshold: 30 },
            },
          ],
        },
      },
    },
  },
  {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "web" },
    spec: { selector: labels, ports: [{ port: 8080 }] },
  },
];

const policy = (name: string, ingress: object[], matchLabels = {}): object => ({
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name },
  spec: { podSelector: { matchLabels }, ingress },
});

const gatewayPeer = {
  namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": "kube-system" } },
  podSelector: { matchLabels: { "k8s-app": "kubun-gateway" } },
};

export interface IngressLabOptions {
  /** Runs a script where kubectl and kubun find the cluster, which has two nodes. */
  sh(script: string, stdin?: string): Promise<string>;
  /** The cluster's data directory. */
  dataDir: string;
  /** The port of Ingresses on 127.0.0.1. */
  port: number;
  /** The Bun that `sh` can run. */
  bun?: string;
}

export class IngressLab {
  readonly sh: IngressLabOptions["sh"];
  readonly #options: IngressLabOptions;

  constructor(options: IngressLabOptions) {
    this.sh = options.sh;
    this.#options = options;
  }

  kubun(args: string): Promise<string> {
    return this.sh(`kubun ${args} --data-dir ${this.#options.dataDir}`);
  }

  apply(...items: object[]): Promise<string> {
    return this.sh("kubectl apply -f -", JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  }

  async gatewayPods(): Promise<string[]> {
    const get = "kubectl get pods -n kube-system -l k8s-app=kubun-gateway -o name";
    return (await this.sh(get)).match(/(?<=^pod\/).+/gm) ?? [];
  }

  /** The PID of the gateway's process, or "". */
  async gatewayProcess(): Promise<string> {
    return (await this.sh("ps -eo pid=,args= | awk '/[a]ddon gateway --/ { print $1 }'")).trim();
  }

  /** The distinct answers to four requests at once. One that times out gives none. */
  async answers(port = this.#options.port): Promise<string[]> {
    const curl = `echo "$(curl -s -m 2 http://127.0.0.1:${port}/)"`;
    const lines = await this.sh(`for i in 1 2 3 4; do ${curl} & done; wait`);
    return [...new Set(lines.split("\n"))].filter(Boolean);
  }

  async expectBothPods(port?: number): Promise<void> {
    const pod = expect.stringMatching(/^web-/);
    await eventually(async () => expect(await this.answers(port)).toEqual([pod, pod]));
  }

  /** Starts a server on each node, and then the first Ingress. */
  async deploy(): Promise<void> {
    await this.apply(...workload);
    await this.sh("kubectl wait ds/web --for=jsonpath={.status.numberReady}=2 --timeout=150s");
    expect([await this.gatewayPods(), await this.gatewayProcess()]).toEqual([[], ""]);
    await this.sh("kubectl create ingress web --rule='/*=web:8080'");
    await this.expectBothPods();
  }

  /** Leaves a deny-all policy, and one that admits the gateway. */
  async checkPolicies(): Promise<void> {
    const [gateway] = await this.gatewayPods();
    const reach = `kubun reach --data-dir ${this.#options.dataDir} kube-system/${gateway} ds/web:8080`;
    await this.apply(policy("deny-all", []));
    await eventually(async () => expect(await this.answers()).toEqual([]));
    const denial = "no rule of NetworkPolicy default/deny-all allows it";
    expect(await this.sh(`! ${reach}`)).toContain(denial);
    // Only a new connection times out, and the first requests may have used pooled ones.
    const answers: string[] = [];
    let events = "";
    const namesPolicy = async (): Promise<boolean> => {
      answers.push(...(await this.answers()));
      events = await this.sh("kubectl events --for ingress/web");
      return events.split(`ingress: ${denial}`).length > 2;
    };
    await until("an Event to name the policy for each pod", namesPolicy, {
      details: async () => `${events}${await this.kubun("logs gateway")}`,
    });
    expect(answers).toEqual([]);

    await this.apply(policy("from-gateway", [{ from: [gatewayPeer] }]));
    await this.expectBothPods();
    expect(await this.sh(reach)).toContain("default/from-gateway");
  }

  /** Needs the policies of `checkPolicies`, and leaves them. */
  async checkCutConnection(): Promise<void> {
    const { port, dataDir } = this.#options;
    // The Events of this Ingress are not held back by those of earlier failures.
    await this.sh("kubectl create ingress cut --rule='cut.test/*=web:8080'");
    await until("an address", () => this.sh("kubectl get ingress cut -o jsonpath={..ip}"));
    const curl = `curl -sN -m 60 -H 'Host: cut.test' -o streamed http://127.0.0.1:${port}/stream`;
    const exitCode = this.sh(`${curl} && echo 0 || echo $?`);
    await until("the response to start", () => this.sh("cat streamed 2>/dev/null || true"));
    await this.sh("kubectl delete networkpolicy from-gateway");
    // curl's codes for a truncated body and for a reset. A timeout is 28.
    expect(await exitCode).toMatch(/^(18|56)$/m);
    await eventually(async () =>
      expect(await this.sh("kubectl events --for ingress/cut")).toMatch(
        /reset by peer[^(]*; network policies block .*default\/deny-all/,
      ),
    );

    const names = await this.sh(
      "kubectl get pods -l app=web -o jsonpath={.items[*].metadata.name}",
    );
    const [admitted, denied] = names.trim().split(" ");
    await this.sh(`kubectl label pod ${admitted} admitted=yes`);
    const rule = policy("from-gateway", [{ from: [gatewayPeer] }]);
    await this.apply(policy("from-gateway", [{ from: [gatewayPeer] }], { admitted: "yes" }));
    const [gateway] = await this.gatewayPods();
    const reach = `kubun reach --data-dir ${dataDir} kube-system/${gateway} ds/web:8080`;
    expect(await this.sh(`! ${reach}`)).toMatch(
      new RegExp(`ingress of ${denied}: no rule.*\n1 of 2 `),
    );
    await this.apply(rule);
    await this.expectBothPods();
  }

  async checkWrongTargetPort(): Promise<void> {
    await this.sh("kubectl expose service web --name typo --port 80 --target-port htp");
    await this.sh("kubectl create ingress typo --rule='typo.test/*=typo:80'");
    const curl = `curl -s -m 2 -H 'Host: typo.test' http://127.0.0.1:${this.#options.port}/`;
    await eventually(async () =>
      expect(await this.sh(`${curl}; kubectl events --for ingress/typo`)).toContain(
        'no ready pod has a port named "htp"',
      ),
    );
  }

  /** The cluster must have OLDER_VERSION. */
  async checkOutlastsControlPlane(): Promise<void> {
    const { port, dataDir, bun = process.execPath } = this.#options;
    const client = join(import.meta.dirname, "ingress-client.ts");
    const failures = this.sh(`${bun} ${client} 127.0.0.1:${port}`);
    const rounds = async () => Number(await this.sh("cat rounds 2>/dev/null || true"));
    const flowing = async (): Promise<void> => {
      const before = await rounds();
      await until("more requests", async () => (await rounds()) > before + 10);
    };
    const mainProcess = async (): Promise<number> =>
      JSON.parse(await this.sh(`cat ${dataDir}/cluster.json`)).pid;
    try {
      await flowing();
      const limits = "--ingress-client-timeout 120 --ingress-max-header-bytes 2048";
      await this.kubun(
        `up --detach --ingress-access-log --ingress-class nginx --gateway-api ${limits}`,
      );
      await flowing();
      const large = `curl -s -o /dev/null -w '%{http_code}' -H 'X: ${"x".repeat(4096)}' http://127.0.0.1:${port}/`;
      await eventually(async () => expect(await this.sh(large)).toContain("431"));
      expect(await this.kubun("logs gateway")).toContain('path="/"');
      await this.kubun(`up --detach --kubernetes-version ${NEWER_VERSION}`);
      await flowing();
      const crashed = await mainProcess();
      await this.sh(`kill -KILL ${crashed}`);
      await until("another main process", async () => (await mainProcess()) !== crashed);
      await until("the cluster to be healthy", () => this.kubun("status"));
      await flowing();
    } finally {
      await this.sh("touch stop");
    }
    expect(JSON.parse(await failures)).toEqual([]);
  }
}
