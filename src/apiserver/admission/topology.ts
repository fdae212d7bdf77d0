// The PodTopologyLabels and DefaultIngressClass plugins.

import type * as core from "../../api/gen/core/v1.ts";
import type * as networking from "../../api/gen/networking/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { REGION_LABEL, ZONE_LABEL } from "../../api/rules/well-known.ts";
import { type AdmissionPluginFactory, isPodCreate } from "./model/admission.ts";

const topologyKeys = [REGION_LABEL, ZONE_LABEL];

/**
 * The node labels that are copied to pods, so that a pod can learn its zone without access to
 * Nodes.
 */
export const topologyLabels = (
  node: { metadata: { labels?: Record<string, string> } } | undefined,
): Record<string, string> =>
  Object.fromEntries(
    topologyKeys.flatMap((key) =>
      node?.metadata.labels?.[key] === undefined ? [] : [[key, node.metadata.labels[key]]],
    ),
  );

/**
 * Copies the node's topology labels to a pod that is created with a nodeName. Other pods get the
 * labels when they are bound.
 */
export const podTopologyLabels: AdmissionPluginFactory = (source) => ({
  async admit(request) {
    const { metadata, spec } = request.object as core.Pod;
    if (
      !isPodCreate(request) ||
      !spec.nodeName ||
      !source.gates.enabled("PodTopologyLabelsAdmission")
    )
      return;
    const labels = topologyLabels(
      (await source.get("", "nodes", undefined, spec.nodeName)) as core.Node | undefined,
    );
    if (Object.keys(labels).length) metadata.labels = { ...metadata.labels, ...labels };
  },
});

const IS_DEFAULT = "ingressclass.kubernetes.io/is-default-class";

/** The newest class that is annotated as the default. */
export const newestDefault = (
  classes: Iterable<KubeObject>,
  annotations: readonly string[],
): KubeObject | undefined =>
  [...classes]
    .filter((c) => annotations.some((key) => c.metadata.annotations?.[key] === "true"))
    .sort(
      (a, b) =>
        (b.metadata.creationTimestamp ?? "").localeCompare(a.metadata.creationTimestamp ?? "") ||
        (a.metadata.name ?? "").localeCompare(b.metadata.name ?? ""),
    )[0];

/** Assigns the default IngressClass to an Ingress without one. */
export const defaultIngressClass: AdmissionPluginFactory = (source) => ({
  admit({ operation, kind, subresource, object }) {
    if (
      operation !== "create" ||
      subresource ||
      kind.group !== "networking.k8s.io" ||
      kind.kind !== "Ingress"
    )
      return;
    const ingress = object as networking.Ingress;
    if (
      ingress.spec?.ingressClassName !== undefined ||
      ingress.metadata.annotations?.["kubernetes.io/ingress.class"] !== undefined
    )
      return;
    const newest = newestDefault(source.list("networking.k8s.io", "ingressclasses"), [IS_DEFAULT]);
    if (newest) ingress.spec = { ...ingress.spec, ingressClassName: newest.metadata.name };
  },
});
