// The same configuration under the real kind with the node image, and under `kubun kind`. What a
// client and a privileged pod see has to be equal, but for the differences that the manual lists.
//
// @needs network
// @slow-peers docker debian-root
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { overlaps, parseNetwork } from "../../../src/api/rules/ip.ts";
import { containers, exhaustive, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { buildNodeImage, DockerHost, NODE_IMAGE } from "../support/docker-host.ts";
import { TestNetwork } from "../support/hosts.ts";
import { root } from "../support/tools.ts";

type Shell = (script: string, stdin?: string) => Promise<string>;

const TIMEOUT = 1_200_000;
const NODES = ["kind-control-plane", "kind-worker"] as const;
const CONFIG = JSON.stringify({
  kind: "Cluster",
  apiVersion: "kind.x-k8s.io/v1alpha4",
  nodes: [{ role: "control-plane" }, { role: "worker" }],
});

const container = { name: "box", image: "box:1", command: ["/busybox", "sleep", "9999"] };
const pod = (name: string, spec: object): object => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name },
  spec,
});
const WORKLOAD = [
  ...NODES.map((nodeName) =>
    pod(nodeName, {
      nodeName,
      hostPID: true,
      hostNetwork: true,
      containers: [{ ...container, securityContext: { privileged: true } }],
    }),
  ),
  {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name: "data" },
    spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } },
  },
  pod("plain", {
    securityContext: { runAsUser: 999, fsGroup: 999 },
    volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }],
    containers: [{ ...container, volumeMounts: [{ name: "data", mountPath: "/data" }] }],
  }),
];

/** What a client asks. Each line of the output is one fact. */
const clientQuestions: Readonly<Record<string, string>> = {
  object: `kubectl get -A --no-headers -o custom-columns=:kind,:metadata.namespace,:metadata.name \
    namespaces,configmaps,secrets,services,pods,deployments,daemonsets,storageclasses,runtimeclasses,ingressclasses,apiservices,roles,clusterroles,clusterrolebindings`,
  node: `kubectl get nodes --no-headers -o custom-columns=:metadata.name,:spec.providerID,:spec.podCIDR,:spec.taints,:status.addresses,:metadata.labels`,
  runtime: `kubectl get nodes -o jsonpath='{range .items[*]}{..containerRuntimeVersion}{"\\n"}{end}' | cut -d: -f1`,
  endpoint: "kubectl get endpointslice kubernetes -o jsonpath={..addresses[*]}:{..port}",
  clusterIP:
    "kubectl get services -A --no-headers -o custom-columns=:metadata.name,:spec.clusterIP",
  class:
    "kubectl get storageclass --no-headers -o custom-columns=:provisioner,:reclaimPolicy,:volumeBindingMode,:allowVolumeExpansion",
  volume:
    "kubectl get pv -o jsonpath={..hostPath}; echo; kubectl exec plain -- /busybox stat -c %a:%g /data",
  kubeadm:
    "kubectl get -n kube-system configmap kubeadm-config -o jsonpath={.data.*} | grep -E 'clusterName|Endpoint|Subnet|kubernetesVersion'",
  context:
    "kubectl config current-context; kubectl get -n kube-public configmap cluster-info -o yaml | grep -o 'https://[^\"]*'",
  lookup: `for name in ${NODES.join(" ")}; do kubectl exec plain -- /busybox nslookup -type=a $name. | tail -n +3 | grep Address; done`,
  loadBalancer:
    "kubectl get service balanced -o jsonpath={.status.loadBalancer} | grep -c ingress || true",
};

/** What a privileged pod asks in the namespaces of its node's PID 1. */
const nodeQuestions: Readonly<Record<string, string>> = {
  name: "hostname; cat /etc/hostname /kind/version",
  init: "cat /proc/1/comm",
  process: `grep -l busybox /proc/[0-9]*/cmdline | wc -l | sed "s/[1-9].*/pods/"; grep -lE "dockerd|slirp4netn[s]" /proc/[0-9]*/comm || echo none outside`,
  network: `ip route show default | cut -d" " -f4,5; ip -4 -br address show eth0 | grep -oE "[0-9.]{7,}"`,
  port: 'ss -Hltn | grep -oE ":(6443|10250|10256|10257|10259) " | sort -u',
  file: "find /etc/kubernetes /etc/cni/net.d /opt/cni/bin /kind -mindepth 1 -maxdepth 1; ls -d /var/lib/kubelet/pods /var/log/pods /var/log/containers; ls /etc/kubernetes/pki",
  mount:
    'findmnt -no PROPAGATION -T /var/lib/kubelet | cut -d, -f1; grep -c "/var/lib/kubelet/pods/.*kube-api-access" /proc/1/mountinfo | sed "s/[1-9].*/tokens/"',
  admin: 'grep -so "server: .*" /etc/kubernetes/admin.conf || true',
};

/** The facts that may differ, by the first cell of their row in the manual. */
const differences: Readonly<Record<string, RegExp>> = {
  "PID 1 of a node": / init: /,
  "Programs of a node":
    / file: (\/kind\/(kubeadm\.conf|manifests)|\/etc\/kubernetes\/start-kubun)$/,
  "Container runtime": /^runtime: /,
  "Pod network": / file: \/etc\/cni\/net\.d\//,
  "LoadBalancer Services": /^loadBalancer: /,
  "Bootstrap tokens": /^object: Secret kube-system bootstrap-token-/,
};

async function observe(sh: Shell): Promise<{ facts: Set<string>; addresses: string[] }> {
  await sh(
    'kubectl create service loadbalancer balanced --tcp 80 --dry-run=client -o json | sed \'s/"spec": {/&"clusterIP": "10.96.0.80",/\' | kubectl create -f -',
  );
  await sh(
    "kubectl create -f -",
    JSON.stringify({ apiVersion: "v1", kind: "List", items: WORKLOAD }),
  );
  await eventually(() => sh("kubectl wait --for=condition=Ready pods --all --all-namespaces"));
  const addresses = (
    await sh(`kubectl get nodes -o jsonpath='{..addresses[?(@.type=="InternalIP")].address}'`)
  ).split(" ");
  const onNodes = NODES.flatMap((node) =>
    Object.entries(nodeQuestions).map(([topic, script]) => [
      `${node} ${topic}`,
      `kubectl exec ${node} -- /busybox nsenter -t 1 -m -u -n -- /bin/sh -c '${script}'`,
    ]),
  );
  const facts = new Set<string>();
  for (const [topic, script] of [...Object.entries(clientQuestions), ...onNodes]) {
    const named = addresses.reduce(
      (text, address, i) => text.replaceAll(address, `ADDRESS${i}`),
      await sh(script!),
    );
    const lines = named
      .replace(/pvc-[\w-]{36}/g, "pvc-UID")
      .replace(/^(Pod .*(coredns-\w+|kindnet|kube-proxy|provisioner-\w+))-\w{5}$/gm, "$1-ID")
      .split("\n");
    for (const line of lines.filter(Boolean))
      facts.add(`${topic}: ${line.trim().replace(/ +/g, " ")}`);
  }
  return { facts, addresses };
}

describe.skipIf(lacks(exhaustive, ...containers, "containerd", "mmdebstrap", "slirp4netns"))(
  "kind's cluster, both ways",
  () => {
    const undo = new AsyncDisposableStack();
    let image: Awaited<ReturnType<typeof observe>>;
    let isolated: typeof image;

    beforeAll(async () => {
      const dir = undo.adopt(mkdtempSync(join(tmpdir(), "kubun-docker-")), (path) =>
        rmSync(path, { recursive: true, force: true }),
      );
      await buildNodeImage(dir);
      const docker = undo.use(await DockerHost.boot(dir));
      await docker.sh(`kind create cluster --image ${NODE_IMAGE} --config -`, CONFIG);
      await docker.sh(
        "tar -C $(dirname $(command -v busybox)) -c busybox | docker import - box:1; kind load docker-image box:1",
      );
      image = await observe((script, stdin) => docker.sh(script, stdin));

      const host = await undo.use(await TestNetwork.create()).host("laptop");
      const sh: Shell = (script, stdin) =>
        host.sh(`export KUBECONFIG=$HOME/config; ${script}`, { stdin });
      await sh("kubun kind create cluster --config -", CONFIG);
      await sh(
        "mkdir box; cp $(command -v busybox) box; kubun image build box -t box:1 --name kind",
      );
      isolated = await observe(sh);
    }, TIMEOUT);
    afterAll(() => undo.disposeAsync());

    const differing = (): string[] => [...image.facts.symmetricDifference(isolated.facts)];

    test("all nodes are on one subnet outside the pod CIDR", () => {
      for (const { addresses } of [image, isolated]) {
        const [first, second] = addresses.map((address) => parseNetwork(`${address}/24`));
        expect([
          overlaps(first!, second!),
          overlaps(first!, parseNetwork("10.244.0.0/16")),
        ]).toEqual([true, false]);
      }
    });

    test("objects, addresses, names, files and processes are the same, but for the listed differences", () => {
      const unlisted = differing().filter(
        (fact) => !Object.values(differences).some((pattern) => pattern.test(fact)),
      );
      expect(
        unlisted.map((fact) => `${image.facts.has(fact) ? "image" : "kubun kind"}: ${fact}`),
      ).toEqual([]);
      expect([...isolated.facts]).toEqual(
        expect.arrayContaining([
          "endpoint: ADDRESS0:6443",
          "lookup: Address: ADDRESS1",
          "volume: 777:0",
          "kind-worker process: none outside",
        ]),
      );
    });

    test("each listed difference exists, and has a row in the manual", () => {
      const manual = readFileSync(join(root, "docs/reference/kind-nodes.md"), "utf8");
      for (const [row, pattern] of Object.entries(differences))
        expect([
          row,
          manual.includes(`\n| ${row} |`),
          differing().some((fact) => pattern.test(fact)),
        ]).toEqual([row, true, true]);
    });
  },
);
