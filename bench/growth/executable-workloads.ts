// The rows that need the executable.
import { join } from "node:path";
import { loadKubeconfig } from "../../src/client/kubeconfig.ts";
import type { Kinds } from "../../src/client/mod.ts";
import { servicesOf } from "../../src/client/services.ts";
import { commandFlags, commandWorkloads } from "./commands.ts";
import type { RunningCluster } from "./executable.ts";
import type { Workload } from "./meter.ts";
import {
  create,
  createMany,
  installCrds,
  largeSecret,
  nameOf,
  patch,
  selector,
  service,
  times,
  widgets,
} from "./objects.ts";

/** Workloads that run in order on one cluster. The later ones may use the objects of the first. */
interface Series {
  flags: string[];
  workloads: Workload<RunningCluster>[];
}

const SECRETS = "/api/v1/namespaces/default/secrets";

const sixteen = (work: () => Promise<void>): Promise<unknown> =>
  Promise.all(Array.from({ length: 16 }, work));

/** Reads a response until it has this many lines. */
async function readLines(cluster: RunningCluster, path: string, lines: number): Promise<void> {
  const { server, ca, cert, key } = await loadKubeconfig(cluster.kubeconfig);
  const headers = { "accept-encoding": "identity" };
  const response = await fetch(server + path, { headers, tls: { ca, cert, key } });
  if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
  let left = lines;
  for await (const chunk of response.body!) {
    for (let at = chunk.indexOf(10); at >= 0; at = chunk.indexOf(10, at + 1)) left--;
    if (left <= 0) return;
  }
  throw new Error(`${path} ended early`);
}

/** The node applies each change within its sync period, which has no signal in the API. */
const fiveMore = (
  plural: string,
  kind: keyof Kinds,
  fieldsOf: (name: string) => object,
): Workload<RunningCluster> => ({
  name: `Five more ${plural}`,
  size: 30,
  async prepare(cluster, size) {
    await createMany(cluster, kind, size, (name) => fieldsOf(name));
    await Bun.sleep(1000);
  },
  run: (cluster) =>
    times(5, async (name) => {
      await create(cluster, kind, `more-${name}`, fieldsOf(`more-${name}`));
      await Bun.sleep(200);
    }),
});

export const executableSeries: Series[] = [
  { flags: commandFlags, workloads: commandWorkloads },
  {
    flags: ["--control-plane-only"],
    workloads: [
      {
        name: "300 kB Secrets",
        size: 30,
        async run(cluster, size) {
          await createMany(cluster, "v1/Secret", size, largeSecret);
        },
      },
      {
        name: "backup of those",
        size: 30,
        async run(cluster) {
          await cluster.command("backup", join(cluster.dir, "backup"));
        },
      },
      {
        name: "status beside those",
        size: 30,
        async run(cluster) {
          await cluster.command("status");
        },
      },
    ],
  },
  {
    flags: ["--control-plane-only"],
    workloads: [
      {
        name: "16 informers, 300 kB Secrets",
        size: 10,
        prepare: (cluster, size) => createMany(cluster, "v1/Secret", size, largeSecret),
        async run(cluster, size) {
          const query = "watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan";
          await sixteen(() => readLines(cluster, `${SECRETS}?${query}`, size));
        },
      },
      {
        name: "16 gRPC watches of those",
        size: 10,
        async run(cluster, size) {
          await sixteen(async () => {
            using services = servicesOf(await loadKubeconfig(cluster.kubeconfig));
            let left = size;
            for await (const _ of services.objects.watch({
              apiVersion: "v1",
              kind: "Secret",
              namespace: "default",
            }))
              if (--left === 0) break;
          });
        },
      },
      {
        name: "16 lists of those",
        size: 10,
        async run(cluster) {
          await sixteen(() => readLines(cluster, SECRETS, 1));
        },
      },
    ],
  },
  {
    flags: ["--control-plane-only"],
    workloads: [
      {
        name: "100 patches, object's kB",
        size: 47,
        async prepare(cluster, size) {
          await installCrds(cluster, 1);
          const items = Array.from({ length: 10 * size }, (_, i) => ({
            name: nameOf(i),
            value: "x".repeat(73),
          }));
          await create(cluster, widgets, "o0", { spec: { items } });
        },
        async run(cluster) {
          await times(100, (step) => patch(cluster, widgets, "o0", { spec: { step } }));
        },
      },
      {
        name: "history of those",
        size: 47,
        async run(cluster) {
          await cluster.command("history", "widgets/o0");
        },
      },
    ],
  },
  {
    flags: ["--runtime=embedded"],
    workloads: [
      fiveMore("Services", "v1/Service", service),
      fiveMore("Ingresses", "networking.k8s.io/v1/Ingress", (name) => {
        const backend = { service: { name, port: { number: 80 } } };
        const paths = [{ path: "/", pathType: "Prefix", backend }];
        return { spec: { rules: [{ host: `${name}.example.com`, http: { paths } }] } };
      }),
      fiveMore("NetworkPolicies", "networking.k8s.io/v1/NetworkPolicy", (name) => ({
        spec: {
          podSelector: selector(name),
          ingress: [{ from: [{ podSelector: selector("client") }] }],
        },
      })),
    ],
  },
];
