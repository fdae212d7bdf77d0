// Fills a cluster of two nodes with generated objects that its API accepts. After each batch, a new
// application must be scheduled, started, resolved, proxied, policed and served.

import { expect } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type * as discovery from "../../../src/api/gen/discovery/v1.ts";
import type { KubeObject } from "../../../src/api/object.ts";
import { isAlreadyExists } from "../../../src/api/status.ts";
import { HttpTransport } from "../../../src/client/http.ts";
import { findConfig } from "../../../src/client/kubeconfig.ts";
import {
  builtin,
  endpointSlices,
  namespaces,
  nodes,
  services,
} from "../../../src/client/resources.ts";
import { Batch, batches, servedKinds } from "../../../src/testing/accepted/generator.ts";
import { run, TestCluster, until } from "./cluster.ts";
import { BOX, buildBox } from "./images.ts";

type Manifest = KubeObject & { spec?: object };

interface Status {
  components: { name: string; address: string; pid: number }[];
  problems: { code: string; severity: string }[];
}

/** A generated Node has no kubelet, and `status` is right to say so. */
const NODE_PROBLEM = /^Node/;

const CRASH = /A cluster process exited|unexpected error|Failed to handle request/;

function application(namespace: string): Manifest[] {
  const server = (name: string): Manifest[] => {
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
      // Without a class, it would belong to a generated IngressClass's controller.
      spec: {
        ingressClassName: "kubun",
        rules: [{ host: `${namespace}.localhost`, http: { paths } }],
      },
    },
  ];
}

const denyBack = (namespace: string): Manifest => ({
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
  api: HttpTransport,
  namespace: string,
  hasPolicies: boolean,
): Promise<Status["components"]> {
  const create = async (objects: KubeObject[]): Promise<void> => {
    for (const object of objects) {
      const target = builtin(`${object.apiVersion}/${object.kind}` as "v1/Pod");
      await api
        .create({ ...target, namespace: object.metadata.namespace }, object)
        .catch((error) => {
          // The controller may have created the ServiceAccount first.
          if (!isAlreadyExists(error)) throw error;
        });
    }
  };
  const get = (name: string): string =>
    `busybox timeout 2 wget -qO- http://${name}.${namespace}.svc.cluster.local/hostname`;
  const runIn = (pod: string, script: string) =>
    cluster.kubectl(["exec", "-n", namespace, pod, "--", "sh", "-c", script]);
  await create(application(namespace));
  // These polls cost much less than those with kubectl.
  await until(`${namespace}: both Services have endpoints`, async () => {
    const { items } = await api.list<discovery.EndpointSlice>({ ...endpointSlices, namespace });
    return items.filter(({ endpoints }) => endpoints?.[0]?.conditions?.ready).length === 2;
  });
  await until(`${namespace}: front reaches back`, () => runIn("front", get("back")));
  await until(`${namespace}: back reaches front`, () => runIn("back", get("front")));
  if (hasPolicies) {
    await create([denyBack(namespace)]);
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
  await api.delete({ ...namespaces, name: namespace });
  return components;
}

/** One of this many batches reaches the components write by write. */
const LIVE_PERIOD = 5;
/** Milliseconds. A longer pause would end BGP sessions, and count as a hang. */
const MAX_PAUSE = 55_000;
/** Paused nodes stay ready, and find the pods that name no real node when they resume. */
const pauseFlags = [
  "--controller-manager-arg=node-monitor-grace-period=2m",
  "--controller-manager-arg=controllers=*,-pod-garbage-collector-controller",
];

/**
 * Stops the nodes and the gateway, so that they sync once for many objects. Otherwise they sync
 * without a break while objects arrive, which takes most of the test's time.
 */
function pause(components: Status["components"]): Disposable {
  const pids = components.flatMap(({ name, pid }) => (/^(kubelet|gateway)$/.test(name) ? pid : []));
  const signal = (name: NodeJS.Signals): void => {
    for (const pid of pids) if (pid > 0) process.kill(pid, name);
  };
  signal("SIGSTOP");
  const timer = setTimeout(() => signal("SIGCONT"), MAX_PAUSE);
  return {
    [Symbol.dispose]() {
      clearTimeout(timer);
      signal("SIGCONT");
    },
  };
}

/** A crashed process is restarted so soon that the application would not show it. */
function expectNoCrash({ dataDir }: TestCluster): void {
  const lines = readdirSync(join(dataDir, "log")).flatMap((name) =>
    readFileSync(join(dataDir, "log", name), "utf8").split("\n"),
  );
  expect(lines.filter((line) => CRASH.test(line))).toEqual([]);
}

/**
 * @param flags of `up`
 * @param defaultCases the number of objects, unless KUBUN_CASES is set
 */
export async function testAcceptedObjects(flags: string[], defaultCases: number): Promise<void> {
  await using cluster = await TestCluster.up([
    "--nodes=2",
    "--gateway-api",
    ...pauseFlags,
    ...flags,
  ]);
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
  const hasPolicies = !flags.join().includes("userspace");
  let components: Status["components"] = [];
  for (const [i, [batchSeed, size]] of batches(defaultCases).entries()) {
    await using batch = new Batch(api, target, batchSeed);
    {
      using _ = i % LIVE_PERIOD === 0 ? undefined : pause(components);
      await batch.fill(kinds, size);
    }
    components = await expectNewApplication(cluster, api, `app-${batchSeed}`, hasPolicies);
    expectNoCrash(cluster);
    console.log(`The objects of seed ${batchSeed} passed`);
  }
  await until("status is ready once the objects are gone", async () => {
    const { code, problems } = await statusOf(cluster);
    expect({ code, problems }).toMatchObject({ code: 0 });
    return true;
  });
  expectNoCrash(cluster);
}
