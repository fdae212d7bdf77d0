// The APIService of metrics.k8s.io exists while the API server serves that group itself, because
// tools look for it. It is a placeholder: installing metrics-server or prometheus-adapter has to
// work as in a cluster that has no such object.
import type * as apiregistration from "../../api/gen/apiregistration/v1.ts";
import type { KubeObject } from "../../api/object.ts";

export const METRICS_SERVICE = "v1beta1.metrics.k8s.io";

/** The priorities are those of metrics-server's manifest, so that a server-side apply of it meets no conflict. */
export const metricsService = (): apiregistration.APIService & KubeObject => ({
  apiVersion: "apiregistration.k8s.io/v1",
  kind: "APIService",
  metadata: { name: METRICS_SERVICE },
  spec: { group: "metrics.k8s.io", version: "v1beta1", groupPriorityMinimum: 100, versionPriority: 100 },
});

/** A create replaces a placeholder. */
export const isPlaceholder = (object: KubeObject): boolean =>
  object.kind === "APIService" && object.metadata.name === METRICS_SERVICE && !(object as apiregistration.APIService).spec?.service;

/** Helm, and what is built on it, gets each object of a chart first and refuses to install if one exists that it does not own. */
export const isHiddenFrom = (request: { header(name: string): string | undefined }, object: KubeObject): boolean =>
  isPlaceholder(object) && /helm/i.test(request.header("user-agent") ?? "");
