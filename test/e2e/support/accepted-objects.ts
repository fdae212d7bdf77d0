// Fills a cluster of two nodes with generated objects that its API accepts. After each batch, a new
// application must be scheduled, started, resolved, proxied, policed and served.
import { expect } from "bun:test";
import type { KubeObject } from "../../../src/api/object.ts";
import { HttpTransport } from "../../../src/client/http.ts";
import { findConfig } from "../../../src/client/kubeconfig.ts";
import { nodes, services } from "../../../src/client/resources.ts";
import { Batch, batches, servedKinds } from "../../../src/testing/accepted/generator.ts";
import { run, TestCluster, until } from "./cluster.ts";
import { BOX, buildBox } from "./images.ts";

interface Status {
  components: { name: string; address: string }[];
  problems: { code: string; severity: string }[];
}

/** A generated Node has no kubelet, and `status` is right to say so. */
const NODE_PROBLEM = /^Node/;

function application(namespace: string): object[] {
  const server = (name: string): object[] => {
    const metadata = { name, namespace, labels: { app: name } };
    const apart = { labelSelector: {}, topologyKey: "kubernetes.io/hostname" };
    const command = ["busybox", "httpd", "-f", "-h", "/etc"];
    const spec = {
      containers: [{ name, image: BOX, command }],
      affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [apart] } },
      terminationGracePeriodSeconds: 0,
    };
    return [
      { apiVersion: "v1", kind: "Pod", metadata, spec },
      {
        apiVersion: "v1",
        kind: "Service",
        metadata,
        spec: { selector: metadata.labels, ports: [{ port: 80 }] },
      },
    ];
  };
  const backend = { service: { name: "front", port: { number: 80 } } };
  const paths = [{ path: "/", pathType: "Prefix", backend }];
  return [
    { apiVersion: "v1", kind: "Namespace", metadata: { name: namespace } },
    { apiVersion: "v1", kind: "ServiceAccount", metadata: { name: "default", namespace } },
    ...server("front"),
    ...server("back"),
    {
      apiVersion: "networking.k8s.io/v1",
      kind: "Ingress",
      metadata: { name: "front", namespace },
      spec: { rules: [{ host: `${namespace}.localhost`, http: { paths } }] },
    },
  ];
}

const denyBack = (namespace: string): object => ({
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name: "deny", namespace },
  spec: { podSelector: { matchLabels: { app: "back" } } },
});

async function statusOf(cluster: TestCluster): Promise<Status & { code: number }> {
  const { stdout, code } = await cluster.kubun([
    "status",
    `--data-dir=${cluster.dataDir}`,
    "--output=json",
  ]);
  return { ...(JSON.parse(stdout) as Status), code };
}

async function expectNewApplication(
  cluster: TestCluster,
  namespace: string,
  hasPolicies: boolean,
): Promise<void> {
  const apply = (items: object[]) =>
    cluster.kubectl(["apply", "--server-side", "--validate=false", "-f", "-"], {
      stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }),
    });
  const get = (name: string): string =>
    `busybox timeout 2 wget -qO- http://${name}.${namespace}.svc.cluster.local/hostname`;
  const runIn = (pod: string, script: string) =>
    cluster.kubectl(["exec", "-n", namespace, pod, "--", "sh", "-c", script]);
  await apply(application(namespace));
  await until(`${namespace}: front reaches back`, () => runIn("front", get("back")));
  await until(`${namespace}: back reaches front`, () => runIn("back", get("front")));
  if (hasPolicies) {
    await apply([denyBack(namespace)]);
    await until(`${namespace}: a policy closes back`, () =>
      runIn("front", `${get("front")} && ! ${get("back")}`),
    );
  }
  const { components } = await until("status finds no fault of the cluster", async () => {
    const status = await statusOf(cluster);
    const errors = status.problems.filter(({ severity }) => severity === "error");
    expect(errors.filter(({ code }) => !NODE_PROBLEM.test(code))).toEqual([]);
    return status;
  });
  const { address } = components.find(({ name }) => name === "gateway")!;
  const url = `${address.split(" ")[0]!.replace("NAME", namespace)}/hostname`;
  await until(`${url} is served`, async () => {
    const { stdout } = await run(["curl", "--silent", "--noproxy", "*", "--max-time", "5", url]);
    return stdout.trim() === "front";
  });
  await cluster.kubectl(["delete", "namespace", namespace, "--wait=false"]);
}

/**
 * @param flags of `up`
 * @param defaultCases the number of objects, unless KUBUN_CASES is set
 */
export async function testAcceptedObjects(flags: string[], defaultCases: number): Promise<void> {
  await using cluster = await TestCluster.up(["--nodes=2", "--gateway-api", ...flags]);
  await buildBox(cluster);
  const api = new HttpTransport((await findConfig(cluster.kubeconfig, {})).config, {
    bigInts: true,
  });
  using _ = { [Symbol.dispose]: () => api.close() };
  type Addressed = KubeObject & {
    spec: { clusterIP: string };
    status: { addresses: { address: string }[] };
  };
  const { items: ownNodes } = await api.list<Addressed>(nodes);
  const { items: ownServices } = await api.list<Addressed>(services);
  const target = {
    nodes: ownNodes.map(({ metadata }) => metadata.name!),
    addresses: [
      ...ownNodes.map(({ status }) => status.addresses[0]!.address),
      ...ownServices.map(({ spec }) => spec.clusterIP).filter((ip) => ip !== "None"),
    ],
    isLive: true,
  };
  const kinds = await servedKinds(api);
  for (const [batchSeed, size] of batches(defaultCases)) {
    await using batch = new Batch(api, target, batchSeed);
    await batch.fill(kinds, size);
    await expectNewApplication(cluster, `app-${batchSeed}`, !flags.join().includes("userspace"));
    console.log(`The objects of seed ${batchSeed} passed`);
  }
  await until("status is ready once the objects are gone", async () => {
    const { code, problems } = await statusOf(cluster);
    expect({ code, problems }).toMatchObject({ code: 0 });
    return true;
  });
}
