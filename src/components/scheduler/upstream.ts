// kube-scheduler's flags that kubun does not implement.
import type { ConfigKind } from "../model/component-config.ts";
import type { UnusedFlags } from "../model/unused-flags.ts";
import {
  unusedClientFlags,
  unusedCommonFlags,
  unusedEmulationFlags,
  unusedServingFlags,
} from "../model/upstream.ts";

export const unusedSchedulerFlags: UnusedFlags = {
  ...unusedCommonFlags,
  ...unusedEmulationFlags,
  ...unusedServingFlags,
  ...unusedClientFlags,
};

export const schedulerConfig: ConfigKind = {
  kind: "KubeSchedulerConfiguration",
  apiVersion: "kubescheduler.config.k8s.io/v1",
  flags: {
    "clientConnection.kubeconfig": "kubeconfig",
    "clientConnection.burst": "kube-api-burst",
    "clientConnection.qps": "kube-api-qps",
    "clientConnection.contentType": "kube-api-content-type",
    enableProfiling: "profiling",
    enableContentionProfiling: "contention-profiling",
    ...Object.fromEntries(
      [
        "leaseDuration",
        "renewDeadline",
        "retryPeriod",
        "resourceLock",
        "resourceName",
        "resourceNamespace",
      ].map((field) => [
        `leaderElection.${field}`,
        `leader-elect-${field.replace(/[A-Z]/, (c) => `-${c.toLowerCase()}`)}`,
      ]),
    ),
    "leaderElection.leaderElect": "leader-elect",
  },
  writtenFields: `clientConnection.kubeconfig clientConnection.qps clientConnection.burst
    leaderElection.leaderElect leaderElection.leaseDuration leaderElection.renewDeadline
    leaderElection.retryPeriod leaderElection.resourceLock leaderElection.resourceName
    leaderElection.resourceNamespace`.split(/\s+/),
  fieldsWithoutFlag: [
    "profiles",
    "extenders",
    "percentageOfNodesToScore",
    "podInitialBackoffSeconds",
    "podMaxBackoffSeconds",
  ],
};
