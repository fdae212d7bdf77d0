// The workloads that run the add-ons of a kind cluster.
import type { Target } from "../../client/transport.ts";
import { type ClusterSpec, isAddonEnabled } from "../model/spec.ts";
import { STORAGE_NAMESPACE, SYSTEM_NAMESPACE } from "./images.ts";

export interface SystemWorkload {
  target: Target & { namespace: string; name: string };
  /** The names that its component can have in `status`. The first stands for one that is missing. */
  rowNames: readonly [string, ...string[]];
  /** Whether kubun creates it for this spec. */
  isConfigured(spec: ClusterSpec): boolean;
}

const targetOf = (
  resource: "daemonsets" | "deployments",
  name: string,
  namespace = SYSTEM_NAMESPACE,
): SystemWorkload["target"] => ({ group: "apps", version: "v1", resource, namespace, name });

export const proxyTarget = targetOf("daemonsets", "kube-proxy");

export const systemWorkloads: readonly SystemWorkload[] = [
  {
    target: proxyTarget,
    rowNames: ["kube-proxy"],
    isConfigured: (spec) => isAddonEnabled(spec, "kube-proxy"),
  },
  {
    target: targetOf("daemonsets", "kindnet"),
    rowNames: ["kindnet", "felix"],
    isConfigured: ({ network }) => network === undefined,
  },
  {
    target: targetOf("deployments", "coredns"),
    rowNames: ["kube-dns"],
    isConfigured: (spec) => isAddonEnabled(spec, "dns"),
  },
  {
    target: targetOf("deployments", "local-path-provisioner", STORAGE_NAMESPACE),
    rowNames: ["local-path-provisioner", "kubun-provisioner"],
    isConfigured: (spec) => isAddonEnabled(spec, "provisioner"),
  },
];
