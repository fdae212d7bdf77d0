// A release's cluster with admission policies, a webhook, a quota, a NetworkPolicy, edited settings
// and a full node. The same observations must hold before and after its upgrade.
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { issueCertificate } from "../../../../src/platform/crypto/certificate.ts";
import { containers, lacks } from "../../../../src/testing/needs.ts";
import { eventually } from "../../../../src/testing/until.ts";
import { program } from "../../support/cluster.ts";
import { type TestHost, TestNetwork } from "../../support/hosts.ts";
import { isTakenOver, releaseExecutable, releaseInHistory } from "../../support/release.ts";

const NODE_PORTS = "20000-20100";

const kindConfig = {
  kind: "Cluster",
  apiVersion: "kind.x-k8s.io/v1alpha4",
  kubeadmConfigPatches: [
    `kind: ClusterConfiguration\napiServer: { extraArgs: { service-node-port-range: ${NODE_PORTS} } }`,
    "kind: KubeletConfiguration\nmaxPods: 40",
  ],
};

const createCommands = {
  up: `kubun up --detach --name home --kubelet-arg max-pods=40 --apiserver-arg service-node-port-range=${NODE_PORTS}`,
  kind: `printf %s '${JSON.stringify(kindConfig)}' | kubun kind create cluster --name home --wait 5m --config -`,
} as const;

const limits = { memory: "64Mi" };

const SERVE = "/busybox mkdir /www; echo hello >/www/index.html; exec /busybox httpd -f -h /www";

function deployment(app: string, replicas = 1, cpu = "0"): object {
  const container = {
    name: "box",
    image: "box:local",
    command: ["/busybox", "sh", "-c", SERVE],
    resources: { limits, requests: { cpu } },
  };
  const spec = { terminationGracePeriodSeconds: 0, containers: [container] };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name: app },
    spec: {
      replicas,
      selector: { matchLabels: { app } },
      template: { metadata: { labels: { app } }, spec },
    },
  };
}

function webhook(): object[] {
  const day = 86_400_000;
  const validity = { notBefore: new Date(Date.now() - day), notAfter: new Date(Date.now() + day) };
  const ca = issueCertificate({ commonName: "hooks", isCa: true, ...validity });
  const pair = issueCertificate(
    { commonName: "hook", hosts: ["hook.hooks.svc"], usages: ["serverAuth"], ...validity },
    ca,
  );
  const notItsOwn = { key: "kubernetes.io/metadata.name", operator: "NotIn", values: ["hooks"] };
  const hook = {
    name: "pods.example.com",
    admissionReviewVersions: ["v1"],
    sideEffects: "None",
    namespaceSelector: { matchExpressions: [notItsOwn] },
    rules: [{ apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["pods"] }],
    clientConfig: { caBundle: btoa(ca.cert), service: { namespace: "hooks", name: "hook" } },
  };
  return [
    {
      apiVersion: "v1",
      kind: "Secret",
      metadata: { name: "tls", namespace: "hooks" },
      stringData: pair,
    },
    {
      apiVersion: "admissionregistration.k8s.io/v1",
      kind: "ValidatingWebhookConfiguration",
      metadata: { name: "hook" },
      webhooks: [hook],
    },
  ];
}

const millicores = (text: string): number =>
  Number.parseInt(text, 10) * (text.endsWith("m") ? 1 : 1000);

async function freeMillicores(host: TestHost): Promise<number> {
  const total = await host.sh("kubectl get nodes -o jsonpath={..allocatable.cpu}");
  const used = await host.sh(
    "kubectl get pods -A -o jsonpath='{.items[*].spec.containers[*].resources.requests.cpu}'",
  );
  return (used.match(/\S+/g) ?? []).reduce(
    (free, text) => free - millicores(text),
    millicores(total),
  );
}

async function moveIn(host: TestHost): Promise<void> {
  const apply = (stdin: string): Promise<string> => host.sh("kubectl apply -f -", { stdin });
  const list = (items: object[]): string =>
    JSON.stringify({ apiVersion: "v1", kind: "List", items });
  await host.sh(`mkdir box; cp $(command -v busybox) box; kubun image build box -t box:local --name home
    kubectl -n kube-system get configmap coredns -o yaml |
      sed -E 's/^( +)kubernetes /\\1rewrite name shop.example web.default.svc.cluster.local\\n&/' | kubectl replace -f -
    for name in $(kubectl -n kube-system get deploy,ds -o name); do kubectl -n kube-system rollout status $name; done`);
  const share = `${Math.floor((await freeMillicores(host)) / 3)}m`;
  await apply(readFileSync(join(import.meta.dirname, "../../testdata/lived-in.yaml"), "utf8"));
  await apply(list([deployment("web", 3, share), deployment("db"), deployment("client")]));
  await host.sh("kubectl wait deploy --all --for=condition=Available --timeout=150s");
  await apply(list(webhook()));
}

function createPod(name: string, resources: object = { limits }, hostNetwork = false): string {
  const spec = { hostNetwork, containers: [{ name, image: "box:local", resources }] };
  return `kubectl run ${name} --dry-run=server --image box --overrides '${JSON.stringify({ spec })}'`;
}

const get = (from: string, host: string): string =>
  `kubectl exec deploy/${from} -- /busybox timeout 3 /busybox wget -qO- http://${host}`;
const DB_IP = "$(kubectl get pod -l app=db -o jsonpath={..podIP})";
const nodePort = (port: number): string =>
  `kubectl create service nodeport new --tcp 80 --node-port ${port} --dry-run=server`;

/** What a user does, and a part of what it prints. */
const observations: Readonly<Record<string, readonly [command: string, output: string]>> = {
  "the pods that fill the node": ["kubectl get deploy web", "3/3"],
  "no pod waits or has failed": [
    "kubectl get pods -A --field-selector status.phase!=Running",
    "No resources found",
  ],
  "a Service, by its name": [get("client", "web"), "hello"],
  "the Corefile's rewrite": [get("client", "shop.example."), "hello"],
  "an allowed connection": [get("web", DB_IP), "hello"],
  "a denied connection": [get("client", DB_IP), "exit code 143"],
  "a sound pod": [createPod("sound"), "created"],
  "a pod that the webhook refuses": [createPod("unwelcome"), "the hook says no"],
  "a pod without limits": [createPod("greedy", {}), "limits are missing"],
  "a pod with hostNetwork": [createPod("host", { limits }, true), "hostNetwork is forbidden"],
  "the quota": ["kubectl create secret generic new --dry-run=server", "exceeded quota"],
  "a node port in the range": [nodePort(20050), "created"],
  "a node port outside it": [nodePort(30050), NODE_PORTS],
  "the kubelet's setting": ["kubectl get nodes -o jsonpath='pods={..capacity.pods}'", "pods=40"],
};

/** Waits until each observation was made, and reports all that were not. */
async function observe(host: TestHost, when: string): Promise<void> {
  const open = new Map(Object.keys(observations).map((name) => [name, ""]));
  await eventually(async () => {
    for (const name of open.keys()) {
      const [command, expected] = observations[name]!;
      const output = await host.sh(`${command} 2>&1 || true`);
      if (output.includes(expected)) open.delete(name);
      else open.set(name, output);
    }
    expect(Object.fromEntries(open), when).toEqual({});
  });
}

export async function testLivedIn(commit: string, way: keyof typeof createCommands): Promise<void> {
  test.skipIf(lacks(...containers, "slirp4netns", "kubectl", await releaseInHistory(commit)))(
    `a used cluster of ${commit}'s ${way} runs the same pods, and allows and refuses the same requests`,
    async () => {
      await using network = await TestNetwork.create();
      const host = await network.host("laptop");
      const pods = (): Promise<string> => host.sh("kubectl get pods -o name");
      host.install([await releaseExecutable(commit)]);
      await host.sh(createCommands[way]);
      await moveIn(host);
      await observe(host, "before the upgrade");
      const before = await pods();

      if (!isTakenOver(commit)) await host.sh("kubun down --name home");
      host.install(program);
      await host.sh("kubun down --name home; kubun up --detach --name home");
      await observe(host, "after the upgrade");
      // A stale status, or a pod that was still starting, may have satisfied the first round.
      await observe(host, "once the upgraded cluster works");
      expect(await pods()).toBe(before);
      await host.sh("kubun status --name home; kubun down --name home --purge");
    },
    900_000,
  );
}
