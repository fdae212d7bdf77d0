// The Services of the scheduler's and the controller manager's metrics ports.
import { deepEqual } from "../../api/equal.ts";
import { PLACEHOLDER_LABEL } from "../../api/rules/default-objects.ts";
import { metricsPorts } from "../../api/rules/metrics-ports.ts";
import { StatusError } from "../../api/status.ts";
import { endpoints, services } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { logger } from "../../platform/log.ts";
import {
  type AddonObject,
  createDefault,
  getIfExists,
  kubeSystem,
  runOnce,
  undoOnce,
} from "./objects.ts";
import { ownLabels } from "./standard-objects.ts";

const NAMESPACE = "kube-system";
const NAME_LABEL = "app.kubernetes.io/name";
const SERVICES_CREATED = "kubun.dev/metrics-services-created";

/** The Services that kube-prometheus' ServiceMonitors select. Its manifests do not include them. */
const metricsServices = (arePlaceholders: boolean): AddonObject[] =>
  (["kube-controller-manager", "kube-scheduler"] as const).map((name) => ({
    target: { ...services, namespace: NAMESPACE, name },
    object: {
      apiVersion: "v1",
      kind: "Service",
      metadata: {
        namespace: NAMESPACE,
        name,
        labels: {
          [NAME_LABEL]: name,
          ...ownLabels,
          ...(arePlaceholders && { [PLACEHOLDER_LABEL]: "true" }),
        },
      },
      spec: {
        clusterIP: "None",
        selector: { component: name },
        ports: [{ name: "https-metrics", port: metricsPorts[name] }],
      },
    },
  }));

/** Whether a new Service would overwrite the user's Endpoints, or get a component scraped twice. */
async function isProvidedByUser(api: ApiTransport, name: string): Promise<boolean> {
  const [existing, { items }] = await Promise.all([
    getIfExists(api, { ...endpoints, namespace: NAMESPACE, name }),
    api.list({ ...services, namespace: NAMESPACE }, { labelSelector: `${NAME_LABEL}=${name}` }),
  ]);
  const isLeftOver = existing?.metadata.labels?.[PLACEHOLDER_LABEL] !== undefined;
  return (existing !== undefined && !isLeftOver) || items.length > 0;
}

const isRefusedByAdmission = (error: unknown): boolean =>
  error instanceof StatusError &&
  (error.code < 500 || error.message.includes("failed calling webhook"));

export const createMetricsServices = (api: ApiTransport): Promise<void> =>
  runOnce(api, kubeSystem, SERVICES_CREATED, () =>
    Promise.all(metricsServices(false).map((service) => createDefault(api, service))),
  );

/** For a kind cluster, which is complete without them, and may have been in use without them. */
export async function createPlaceholderServices(api: ApiTransport): Promise<void> {
  const create = async (service: AddonObject): Promise<void> => {
    if (!(await isProvidedByUser(api, service.target.name))) await createDefault(api, service);
  };
  try {
    await runOnce(api, kubeSystem, SERVICES_CREATED, () =>
      Promise.all(metricsServices(true).map(create)),
    );
  } catch (err) {
    if (!isRefusedByAdmission(err)) throw err;
    logger("kubun").warn("The metrics Services were refused; will retry at the next start", {
      err,
    });
  }
}

export function removeMetricsServices(api: ApiTransport): Promise<void> {
  return undoOnce(api, kubeSystem, SERVICES_CREATED, async () => {
    for (const { target, object } of [false, true].flatMap(metricsServices))
      if (deepEqual((await getIfExists(api, target))?.metadata.labels, object.metadata.labels))
        await api.delete(target);
  });
}
