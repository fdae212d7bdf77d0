// The pod from whose network the built-in Ingress and Gateway controller connects to backends.
// Users' network policies select it, so its namespace and label never change.
import type * as core from "../gen/core/v1.ts";

export const GATEWAY_POD_NAMESPACE = "kube-system";
/** The value of the label k8s-app, and the name of the static pod. */
export const GATEWAY_APP = "kubun-gateway";

export const gatewayPodName = (nodeName: string): string =>
  `${GATEWAY_APP}-${nodeName.toLowerCase()}`;

export const isGatewayPod = ({ metadata, spec }: core.Pod): boolean =>
  metadata.namespace === GATEWAY_POD_NAMESPACE &&
  metadata.name === gatewayPodName(spec.nodeName ?? "");
