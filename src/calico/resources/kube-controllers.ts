// KubeControllersConfiguration. Upstream's calicoctl reads the object named "default".
import { parseDuration } from "../../api/codec/time.ts";
import type { KubeObject } from "../../api/object.ts";
import { type Collection, collection } from "../../client/resources.ts";
import { clusterScopedCrd, ignored, integer, list, mapOf, object, text } from "./schema.ts";

export interface HostEndpointTemplate {
  generateName?: string;
  interfaceCIDRs?: string[];
  /** A regular expression for interface names, in RE2 syntax. */
  interfacePattern?: string;
  labels?: Record<string, string>;
  nodeSelector?: string;
}

export interface AutoHostEndpoints {
  autoCreate?: "Enabled" | "Disabled";
  createDefaultHostEndpoint?: "Enabled" | "Disabled";
  templates?: HostEndpointTemplate[];
}

export type AssignIps = "AllServices" | "RequestedServicesOnly";

export interface KubeControllersConfiguration extends KubeObject {
  spec?: {
    controllers?: {
      node?: { syncLabels?: string; leakGracePeriod?: string; hostEndpoint?: AutoHostEndpoints };
      loadBalancer?: { assignIPs?: AssignIps };
    };
  };
}

export const kubeControllersConfigurations: Collection<KubeControllersConfiguration> =
  collection<KubeControllersConfiguration>(
    ...([
      "projectcalico.org",
      "v3",
      "kubecontrollersconfigurations",
      "KubeControllersConfiguration",
      "Cluster",
    ] as const),
  );

const duration = text({ pattern: "^(0|([0-9]+(\\.[0-9]+)?(ms|s|m|h))+)$" });

const onOrOff = text({ enum: ["Enabled", "Disabled"] });

const template = object({
  generateName: text({ maxLength: 253 }),
  interfaceCIDRs: list(text({ format: "cidr", maxLength: 49 })),
  interfacePattern: text(),
  labels: mapOf(text()),
  nodeSelector: text({ maxLength: 1024 }),
});

const spec = object({
  controllers: object({
    node: object({
      leakGracePeriod: duration,
      hostEndpoint: object({
        autoCreate: onOrOff,
        createDefaultHostEndpoint: onOrOff,
        templates: list(template),
      }),
      // Only etcd has Nodes of Calico's own, and it stores this field without the warning.
      ...ignored(text(), "reconcilerPeriod", "syncLabels"),
    }),
    loadBalancer: object({
      assignIPs: text({ enum: ["AllServices", "RequestedServicesOnly"], default: "AllServices" }),
    }),
    // These controllers copy Kubernetes objects to an etcd datastore.
    ...ignored(
      object({ reconcilerPeriod: text() }),
      "namespace",
      "policy",
      "serviceAccount",
      "workloadEndpoint",
    ),
    ...ignored(object({ enabled: onOrOff }), "policyMigration"),
  }),
  ...ignored(text(), "etcdV3CompactionPeriod", "healthChecks", "logSeverityScreen"),
  ...ignored(integer(0, 65_535), "debugProfilePort", "prometheusMetricsPort"),
});

export const kubeControllersDefinition = clusterScopedCrd("KubeControllersConfiguration", spec, {
  optionalSpec: true,
  shortNames: ["kcc", "kccs"],
  // Written by upstream's calico-kube-controllers.
  status: { type: "object", "x-kubernetes-preserve-unknown-fields": true },
});

/** In milliseconds. 0 disables garbage collection, and undefined means that it is not set. */
export function leakGracePeriod({ spec }: KubeControllersConfiguration): number | undefined {
  const period = spec?.controllers?.node?.leakGracePeriod;
  return period === undefined ? undefined : parseDuration(period) / 1e6;
}
