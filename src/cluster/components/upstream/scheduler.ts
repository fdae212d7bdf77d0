// kube-scheduler's flags that kubun does not implement.
import type { ConfigKind } from "../model/component-config.ts";
import { rejectedFlag, type UnusedFlags } from "../model/unused-flags.ts";
import { client, common, delegated, leader, serving, versioned } from "./common.ts";

export const unusedSchedulerFlags: UnusedFlags = {
  ...common,
  ...versioned,
  ...serving,
  ...delegated,
  ...client,
  ...leader,
  "write-config-to": rejectedFlag("the scheduler does not write its configuration"),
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
      ["leaseDuration", "renewDeadline", "retryPeriod", "resourceLock", "resourceName", "resourceNamespace"].map((field) => [
        `leaderElection.${field}`,
        `leader-elect-${field.replace(/[A-Z]/, (c) => `-${c.toLowerCase()}`)}`,
      ]),
    ),
    "leaderElection.leaderElect": "leader-elect",
  },
  own: ["profiles", "extenders", "percentageOfNodesToScore", "podInitialBackoffSeconds", "podMaxBackoffSeconds"],
};
