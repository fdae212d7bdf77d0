// The Services of the scheduler's and the controller manager's metrics ports.

import { deepEqual } from "../../api/equal.ts";
import { metricsPorts } from "../../api/rules/metrics-ports.ts";
import { services } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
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
export const NAME_LABEL = "app.kubernetes.io/name";
export const SERVICES_CREATED = "kubun.dev/metrics-services-created";

export const scrapedComponents = ["kube-controller-manager", "kube-scheduler"] as const;
export type Scraped = (typeof scrapedComponents)[number];

/** A Service that kube-prometheus' ServiceMonitors select. Its manifests do not include one. */
export const metricsService = (
  component: Scraped,
  name: string = component,
  port: number = metricsPorts[component],
): AddonObject => ({
  target: { ...services, namespace: NAMESPACE, name },
  object: {
    apiVersion: "v1",
    kind: "Service",
    metadata: { namespace: NAMESPACE, name, labels: { [NAME_LABEL]: component, ...ownLabels } },
    spec: { clusterIP: "None", selector: { component }, ports: [{ name: "https-metrics", port }] },
  },
});

export const createMetricsServices = (api: ApiTransport): Promise<void> =>
  runOnce(api, kubeSystem, SERVICES_CREATED, () =>
    Promise.all(scrapedComponents.map((each) => createDefault(api, metricsService(each)))),
  );

export function removeMetricsServices(
  api: ApiTransport,
  variants: readonly ((component: Scraped) => AddonObject)[] = [metricsService],
): Promise<void> {
  return undoOnce(api, kubeSystem, SERVICES_CREATED, async () => {
    for (const component of scrapedComponents)
      for (const { target, object } of variants.map((serviceOf) => serviceOf(component)))
        if (deepEqual((await getIfExists(api, target))?.metadata.labels, object.metadata.labels))
          await api.delete(target);
  });
}
