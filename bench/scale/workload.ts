// Applications of 30 pods, each with a Service and a ConfigMap.
import {
  configMaps,
  deployments,
  namespaces,
  resource,
  serviceAccounts,
  services,
} from "../../src/client/resources.ts";
import type { ApiTransport } from "../../src/client/transport.ts";
import { inParallel } from "../../src/simulation/parallel.ts";
import { configMap, deployment } from "../api/objects.ts";
import { until } from "../processes.ts";
import { TIMEOUT } from "../tasks/task.ts";

export const REPLICAS = 30;
/** Kubernetes is tested with up to 3,000 pods in a namespace. */
const PER_NAMESPACE = 100;
/** Applications that start or roll out at the same time. */
const CONCURRENCY = 20;
/** The most pods that rollouts replace in a second. Kubernetes' SLOs assume 20 changes a second. */
export const ROLLOUT_RATE = 100;
/** The label of the pods whose start is timed. A watch of all would be a load of its own. */
export const TIMED_LABEL = "timed";

export const namespaceOf = (app: number): string => `shop-${Math.floor(app / PER_NAMESPACE)}`;
export const nameOf = (app: number): string => `web-${app}`;
export const range = (length: number): number[] => Array.from({ length }, (_, i) => i);

async function untilRolledOut(api: ApiTransport, app: number): Promise<void> {
  const isDone = async (): Promise<true | undefined> => {
    const { metadata, status } = await resource(api, deployments, namespaceOf(app)).get(
      nameOf(app),
    );
    if (status?.observedGeneration !== metadata.generation) return undefined;
    const counts = [status?.replicas, status?.updatedReplicas, status?.readyReplicas];
    return counts.every((count) => count === REPLICAS) || undefined;
  };
  await until(`${nameOf(app)} is not ready`, TIMEOUT, isDone, 500);
}

export async function createNamespaces(api: ApiTransport, apps: number): Promise<void> {
  for (const name of new Set(range(apps).map(namespaceOf))) {
    await api.create(namespaces, { metadata: { name } });
    const account = () =>
      resource(api, serviceAccounts, name)
        .get("default")
        .catch(() => undefined);
    await until("there is no service account", TIMEOUT, account, 20);
  }
}

async function deploy(api: ApiTransport, app: number): Promise<void> {
  const name = nameOf(app);
  const namespace = namespaceOf(app);
  const selector = { app: name };
  const template = {
    metadata: { labels: { ...selector, ...(app % 10 === 0 && { [TIMED_LABEL]: "true" }) } },
    spec: {
      ...deployment(name, REPLICAS).spec.template.spec,
      volumes: [{ name: "config", configMap: { name } }],
    },
  };
  const metadata = { name };
  await api.create({ ...configMaps, namespace }, configMap(name, "1"));
  await api.create(
    { ...services, namespace },
    { metadata, spec: { selector, ports: [{ port: 8080 }] } },
  );
  const spec = { replicas: REPLICAS, selector: { matchLabels: selector }, template };
  await api.create({ ...deployments, namespace }, { metadata, spec });
  await untilRolledOut(api, app);
}

export const fill = (api: ApiTransport, apps: number): Promise<void> =>
  inParallel(range(apps), (app) => deploy(api, app), CONCURRENCY);

export const untilAllReady = (api: ApiTransport, apps: number): Promise<void> =>
  inParallel(range(apps), (app) => untilRolledOut(api, app), CONCURRENCY);

/** Rolls out the applications in turn. Returns the number of replaced pods. */
export async function rollOut(api: ApiTransport, apps: number, seconds: number): Promise<number> {
  const idle = range(apps);
  let nextStart = performance.now();
  const end = nextStart + 1000 * seconds;
  let rollouts = 0;
  await inParallel(range(Math.min(apps, CONCURRENCY)), async () => {
    for (;;) {
      const start = Math.max(nextStart, performance.now());
      if (start > end) return;
      nextStart = start + (1000 * REPLICAS) / ROLLOUT_RATE;
      await Bun.sleep(start - performance.now());
      const app = idle.shift()!;
      const template = { metadata: { annotations: { build: String(++rollouts) } } };
      await resource(api, deployments, namespaceOf(app)).patch(nameOf(app), "merge", {
        spec: { template },
      });
      await untilRolledOut(api, app);
      idle.push(app);
    }
  });
  return rollouts * REPLICAS;
}
