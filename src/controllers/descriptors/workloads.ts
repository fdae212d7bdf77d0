// The controllers that run pods, and those that scale or protect workloads.
import { eventsRule, READ, rule } from "../../api/rules/rbac.ts";
import type { ControllerDescriptors } from "./descriptor.ts";

export const workloadControllers: ControllerDescriptors = {
  "deployment-controller": {
    serviceAccount: "deployment-controller",
    rules: [
      rule("get list watch update", "apps extensions", "deployments"),
      rule("update", "apps extensions", "deployments/status"),
      rule("update", "apps extensions", "deployments/finalizers"),
      rule("get list watch create update patch delete", "apps extensions", "replicasets"),
      rule("get list watch update", "core", "pods"),
      eventsRule,
    ],
    aliases: ["deployment"],
    create: async (ctx, s) =>
      (await import("../deployment/controller.ts")).deploymentController(
        ctx,
        s.concurrentDeploymentSyncs,
      ),
  },
  "replicaset-controller": {
    serviceAccount: "replicaset-controller",
    rules: [
      rule("get list watch update", "apps extensions", "replicasets"),
      rule("update", "apps extensions", "replicasets/status"),
      rule("update", "apps extensions", "replicasets/finalizers"),
      rule("list watch create patch delete", "core", "pods"),
      eventsRule,
    ],
    aliases: ["replicaset"],
    create: async (ctx, s) =>
      (await import("../replicaset/controller.ts")).replicaSetController(
        ctx,
        s.concurrentReplicasetSyncs,
      ),
  },
  "replicationcontroller-controller": {
    serviceAccount: "replication-controller",
    rules: [
      rule("get list watch update", "core", "replicationcontrollers"),
      rule("update", "core", "replicationcontrollers/status"),
      rule("update", "core", "replicationcontrollers/finalizers"),
      rule("list watch create patch delete", "core", "pods"),
      eventsRule,
    ],
    aliases: ["replicationcontroller"],
    create: async (ctx, s) =>
      (await import("../replicaset/controller.ts")).replicationController(ctx, s.concurrentRcSyncs),
  },
  "daemonset-controller": {
    serviceAccount: "daemon-set-controller",
    rules: [
      rule(READ, "apps extensions", "daemonsets"),
      rule("update", "apps extensions", "daemonsets/status"),
      rule("update", "apps extensions", "daemonsets/finalizers"),
      rule("list watch", "core", "nodes"),
      rule("list watch create patch delete", "core", "pods"),
      rule("create", "core", "pods/binding"),
      rule("get list watch create update patch delete", "apps", "controllerrevisions"),
      eventsRule,
    ],
    aliases: ["daemonset"],
    create: async (ctx, s) =>
      (await import("../daemonset/controller.ts")).daemonSetController(
        ctx,
        s.concurrentDaemonsetSyncs,
      ),
  },
  "statefulset-controller": {
    serviceAccount: "statefulset-controller",
    rules: [
      rule("list watch", "core", "pods"),
      rule(READ, "apps", "statefulsets"),
      rule("update", "apps", "statefulsets/status"),
      rule("update", "apps", "statefulsets/finalizers"),
      rule("get create update patch delete", "core", "pods"),
      rule("get list watch create update patch delete", "apps", "controllerrevisions"),
      rule("get list watch create", "core", "persistentvolumeclaims"),
      rule("update delete", "core", "persistentvolumeclaims"),
      rule("update", "core", "pods/finalizers"),
      eventsRule,
    ],
    aliases: ["statefulset"],
    create: async (ctx, s) =>
      (await import("../statefulset/controller.ts")).statefulSetController(
        ctx,
        s.concurrentStatefulsetSyncs,
      ),
  },
  "job-controller": {
    serviceAccount: "job-controller",
    rules: [
      rule("get list watch update patch", "batch", "jobs"),
      rule("update", "batch", "jobs/status"),
      rule("update", "batch", "jobs/finalizers"),
      rule("list watch create patch delete", "core", "pods"),
      eventsRule,
    ],
    aliases: ["job"],
    create: async (ctx, s) =>
      (await import("../job/controller.ts")).jobController(ctx, s.concurrentJobSyncs),
  },
  "cronjob-controller": {
    serviceAccount: "cronjob-controller",
    rules: [
      rule("get list watch update", "batch", "cronjobs"),
      rule("get list watch create update patch delete", "batch", "jobs"),
      rule("update", "batch", "cronjobs/status"),
      rule("update", "batch", "cronjobs/finalizers"),
      rule("list watch delete", "core", "pods"),
      eventsRule,
    ],
    aliases: ["cronjob"],
    create: async (ctx, s) =>
      (await import("../cronjob/controller.ts")).cronJobController(ctx, s.concurrentCronJobSyncs),
  },
  "disruption-controller": {
    serviceAccount: "disruption-controller",
    rules: [
      rule(READ, "apps extensions", "deployments"),
      rule(READ, "apps extensions", "replicasets"),
      rule(READ, "core", "replicationcontrollers"),
      rule(READ, "policy", "poddisruptionbudgets"),
      rule(READ, "apps", "statefulsets"),
      rule("update", "policy", "poddisruptionbudgets/status"),
      rule("update patch", "core", "pods/status"),
      rule("get", "*", "*/scale"),
      eventsRule,
    ],
    aliases: ["disruption"],
    create: async (ctx, s) =>
      (await import("../disruption/controller.ts")).disruptionController(
        ctx,
        s.concurrentDisruptionSyncs,
      ),
  },
  "ttl-after-finished-controller": {
    serviceAccount: "ttl-after-finished-controller",
    rules: [rule("get list watch delete", "batch", "jobs"), eventsRule],
    aliases: ["ttl-after-finished"],
    create: async (ctx, s) =>
      (await import("../ttlafterfinished/controller.ts")).ttlAfterFinishedController(
        ctx,
        s.concurrentTtlAfterFinishedSyncs,
      ),
  },
  "horizontal-pod-autoscaler-controller": {
    serviceAccount: "horizontal-pod-autoscaler",
    rules: [
      rule(READ, "autoscaling", "horizontalpodautoscalers"),
      rule("update", "autoscaling", "horizontalpodautoscalers/status"),
      rule("get update", "*", "*/scale"),
      rule("list watch", "core", "pods"),
      rule("list watch", "metrics.k8s.io", "pods"),
      rule(READ, "custom.metrics.k8s.io", "*"),
      rule(READ, "external.metrics.k8s.io", "*"),
      eventsRule,
    ],
    aliases: ["horizontalpodautoscaling"],
    create: async (ctx, s) =>
      (await import("../podautoscaler/controller.ts")).podAutoscaler(ctx, s),
  },
};
