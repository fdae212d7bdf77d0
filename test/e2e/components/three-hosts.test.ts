// docs/three-hosts.md, from its own text. Between its steps, each component is stopped in turn.
//
// @long
// @peers deno
// @needs cpu
// @not-on-deno the guide chooses the runtimes itself
// @reads docs/three-hosts.md examples/three-hosts/ src/cluster/health/published.ts
// @reads src/cmd/cluster/status src/runtime/cni/flannel.ts src/apiserver/grpc/stored-network.ts
import { expect, test } from "bun:test";
import { type Block, blocksOf } from "../../../scripts/docs/doc-blocks.ts";
import type { ApiStatus } from "../../../src/cmd/cluster/status/through-api.ts";
import { eventually } from "../../../src/testing/until.ts";
import { TestNetwork } from "../support/hosts.ts";
import {
  type ConsolePage,
  follow,
  openConsole,
  openShells,
  type Shell,
} from "../support/three-hosts.ts";

const guide = blocksOf("docs/three-hosts.md");
const blockWith = (text: string): Block => guide.find((block) => block.text.includes(text))!;

/** The guide's line that starts a component. */
const commandOf = (name: string): string =>
  blockWith(`kubun ${name} -`)
    .text.replaceAll("\\\n", " ")
    .split("\n")
    .find((line) => line.includes(`kubun ${name} -`))!;

async function statusOf(shell: Shell): Promise<ApiStatus> {
  return JSON.parse(await shell.run("kubun status -o json || true"));
}

async function networksOf(shell: Shell): Promise<string[]> {
  const answer = await shell.run(
    "curl -s --cacert pki/ca.crt --cert pki/admin.crt --key pki/admin.key -H 'Content-Type: application/json' -d {} https://$IP:6443/kubun.cluster.v1.Cluster/Topology",
  );
  return JSON.parse(answer).nodes.map(({ network }: { network: string }) => network);
}

/** Three pods each call three pods and the Service. */
function expectAllAnswered(printed: string): void {
  const counts = Array.from(printed.matchAll(/(\d+) Hello from/g), ([, count]) => Number(count));
  expect(counts.reduce((sum, count) => sum + count)).toBe(12);
  expect(Math.min(...counts)).toBeGreaterThanOrEqual(3);
}

interface Outage {
  component: string;
  /** It is killed on these. */
  hosts: Shell[];
  /** The start of an error that names it. */
  error?: string;
  /** Or else the component and node of the row that admits to not seeing it. */
  unknown?: [name: string, node: string];
}

const jobOf = (component: string): string => `%?'kubun ${component} '`;

/** A leader exits when it cannot renew its Lease. On a real host, a service manager restarts it. */
async function restartLeaders(shell: Shell): Promise<void> {
  for (const name of ["kube-controller-manager", "kube-scheduler"]) {
    const job = jobOf(name);
    await shell.run(`kill -0 ${job} || { wait ${job} || true; ${commandOf(name)} }`);
  }
}

async function expectNoticed(observer: Shell, page: ConsolePage, outage: Outage): Promise<void> {
  const { component, hosts, error, unknown } = outage;
  const job = jobOf(component);
  await Promise.all(hosts.map((shell) => shell.run(`kill -KILL ${job}; wait ${job} || true`)));
  await eventually(async () => {
    const { ready, problems, components } = await statusOf(observer);
    if (unknown) {
      const [name, node] = unknown;
      expect(components).toContainEqual(expect.objectContaining({ name, node, healthy: null }));
      return;
    }
    expect(problems.map(({ message }) => message).join("\n")).toContain(error!);
    expect(ready).toBe(false);
  });
  await page.shows(error ?? unknown!.filter(Boolean).join(" on "));
  await Promise.all(hosts.map((shell) => shell.run(commandOf(component))));
  await eventually(async () =>
    expect(await statusOf(observer)).toMatchObject({ ready: true, problems: [] }),
  );
}

test("the guide builds a cluster with Flannel and then Calico, whose stopped components are named or unknown", async () => {
  await using network = await TestNetwork.create();
  const shells = await openShells(network, ["host-1", "host-2", "host-3"]);
  const [one, two, three] = shells as [Shell, Shell, Shell];
  const remaining = [...guide];
  /** Returns what the last block printed. */
  const followThrough = async (last: Block): Promise<string> => {
    let printed = "";
    for (const block of remaining.splice(0, remaining.indexOf(last) + 1))
      printed = await follow(shells, block);
    return printed;
  };

  expectAllAnswered(await followThrough(blockWith("check() {")));
  expect(await networksOf(one)).toEqual(Array(3).fill("flannel udp"));
  expect(await three.run("for pid in $(jobs -p); do readlink /proc/$pid/exe; done")).toMatch(
    /^(.*deno\n){9}$/,
  );
  await followThrough(blockWith("kubun_scheduler_wasm"));
  await using page = await openConsole(one);
  await expectNoticed(one, page, {
    component: "flannel",
    hosts: [two],
    unknown: ["pod network", ""],
  });
  await two.run("retry curl -sf http://127.0.0.1:8471/readyz");

  expectAllAnswered(await followThrough(blockWith("reflector.yaml")));
  expect(await networksOf(one)).toEqual(Array(3).fill("calico bgp"));
  const peers = await followThrough(blockWith("node status"));
  expect(peers.match(/198\.19\.0\.\d+/g)).toEqual(["198.19.0.11"]);
  expect(await one.run("kubun reach deployment/web deployment/web:8080 || echo exit $?")).toMatch(
    /^cannot tell .* in etcd.*\nexit 3\n$/,
  );

  await followThrough(blockWith("natOutgoing"));
  await two.run("busybox httpd -p 8099 -h . -vv -f 2>log/httpd &");
  await eventually(async () => {
    await one.run(`for pod in $(kubectl get pods -o name --field-selector spec.nodeName=host-1); do
      kubectl exec $pod -- wget -qO- http://$A2:8099/web.yaml || true; done`);
    expect(await two.run("tail -n 1 log/httpd")).toContain("10.244.");
  });

  const worker = await openShells(network, ["host-4"]);
  await followThrough(blockWith("--worker-of"));
  const joining = ["retry() {", "$PWD/kubelet.kubeconfig", "kubun kubelet --kubeconfig"];
  for (const text of [...joining, "image import", "kubun calico node --kubeconfig"])
    await follow(worker, blockWith(text));
  expect(await worker[0]!.run("ls . pki")).not.toMatch(/ca\.key|sa\.key|admin/);
  await one.run(`kubectl wait --for=condition=Ready --timeout=4m node/host-4
    kubectl scale deployment/web --replicas=4; kubectl rollout status deployment/web`);
  expect(await one.run("check")).toContain("Hello from host-4");
  await one.run("kubectl scale deployment/web --replicas=3");
  await followThrough(blockWith("kubectl drain"));
  expect(await follow(worker, guide.at(-1)!)).not.toMatch(/fail|error/i);
  await followThrough(blockWith("kubectl delete node"));
  await eventually(async () =>
    expect(await one.run("kubectl get nodes; $ON_ETCD kubun calicoctl get nodes")).not.toContain(
      "host-4",
    ),
  );
  await one.run("kubectl rollout status deployment/web");

  await followThrough(blockWith("kubun status"));
  await Promise.all(shells.map(restartLeaders));
  const outages: Outage[] = [
    { component: "etcd", hosts: [three], error: "etcd on host-3 is not healthy" },
    {
      component: "kube-controller-manager",
      hosts: shells,
      error: "kube-controller-manager on host-",
    },
    { component: "kube-scheduler", hosts: shells, error: "kube-scheduler on host-" },
    { component: "kubelet", hosts: [two], error: "kubelet on host-2 is not healthy" },
    {
      component: "cri-runtime",
      hosts: [two],
      error: "node host-2 is not ready: container runtime",
    },
    { component: "kube-proxy", hosts: [two], unknown: ["kube-proxy", ""] },
    { component: "kube-dns", hosts: [two], unknown: ["kube-dns", ""] },
    { component: "calico node", hosts: [two], unknown: ["pod network", ""] },
    { component: "calico kube-controllers", hosts: [one], unknown: ["pod network", ""] },
    { component: "kube-apiserver", hosts: [two], unknown: ["kube-apiserver", "host-2"] },
  ];
  for (const outage of outages) {
    await expectNoticed(one, page, outage);
    await Promise.all(shells.map(restartLeaders));
  }
  expectAllAnswered(await one.run("check"));
  await Promise.all(shells.map(restartLeaders));

  expect(await followThrough(guide.at(-1)!)).not.toMatch(/fail|error/i);
  for (const shell of [...shells, ...worker])
    expect(await shell.run("nft list tables; ip -o link | cut -d: -f2; ls")).toMatch(
      /^ lo\n eth0\S*\nbusybox.tar\n$/,
    );
}, 1_800_000);
