// The controllers of nodes and their devices.
import { hasPodGroups } from "../../api/features/pod-groups.ts";
import { eventsRule, READ, rule } from "../../api/rules/rbac.ts";
import type { ControllerDescriptors, Permissions } from "./descriptor.ts";

/** Several controllers act as this service account. */
const nodeController: Permissions = {
  serviceAccount: "node-controller",
  rules: [
    rule("get list watch update patch delete", "core", "nodes"),
    rule("update patch", "core", "nodes/status"),
    rule("update patch", "core", "pods/status"),
    rule("get list watch delete", "core", "pods"),
    eventsRule,
  ],
  conditionalRules: [[{ since: "1.37" }, rule(READ, "coordination.k8s.io", "leases")]],
};

export const nodeControllers: ControllerDescriptors = {
  "node-ipam-controller": {
    ...nodeController,
    aliases: ["nodeipam"],
    create: async (ctx, s) =>
      s.clusterCidr
        ? (await import("../nodeipam/controller.ts")).nodeIpamController(ctx, s)
        : undefined,
  },
  "node-lifecycle-controller": {
    ...nodeController,
    aliases: ["nodelifecycle"],
    create: async (ctx, s) =>
      (await import("../nodelifecycle/controller.ts")).nodeLifecycleController(ctx, s),
  },
  "taint-eviction-controller": {
    ...nodeController,
    aliases: ["taint-eviction"],
    create: async (ctx) =>
      (await import("../tainteviction/controller.ts")).taintEvictionController(ctx),
  },
  "pod-garbage-collector-controller": {
    serviceAccount: "pod-garbage-collector",
    rules: [
      rule("list watch delete", "core", "pods"),
      rule(READ, "core", "nodes"),
      rule("patch", "core", "pods/status"),
    ],
    aliases: ["podgc"],
    create: async (ctx, s) =>
      (await import("../podgc/controller.ts")).podGcController(ctx, s.terminatedPodGcThreshold),
  },
  "resourceclaim-controller": {
    serviceAccount: "resource-claim-controller",
    rules: [
      rule(READ, "core", "pods"),
      rule("update", "core", "pods/finalizers"),
      rule("get list watch create delete", "resource.k8s.io", "resourceclaims"),
      rule("update patch", "resource.k8s.io", "resourceclaims resourceclaims/status"),
      rule("update patch", "core", "pods/status"),
      eventsRule,
    ],
    conditionalRules: [
      [
        { gate: "DRAResourceClaimGranularStatusAuthorization" },
        rule("update patch", "resource.k8s.io", "resourceclaims/binding"),
      ],
    ],
    aliases: ["resource-claim-controller"],
    create: async (ctx, s) =>
      ctx.gates.enabled("DynamicResourceAllocation")
        ? (await import("../resourceclaim/controller.ts")).resourceClaimController(
            ctx,
            s.concurrentResourceclaimSyncs || s.concurrentResourceClaimSyncs,
          )
        : undefined,
  },
  "podgroup-protection-controller": {
    serviceAccount: "podgroup-protection-controller",
    rules: [],
    conditionalRules: [
      [
        { gate: "GenericWorkload", since: "1.37" },
        rule("get list watch update", "scheduling.k8s.io", "podgroups"),
        rule(READ, "core", "pods"),
      ],
    ],
    create: async (ctx) =>
      hasPodGroups(ctx.gates)
        ? (await import("../podgroupprotection/controller.ts")).podGroupProtection(ctx)
        : undefined,
  },
  "device-taint-eviction-controller": {
    serviceAccount: "device-taint-eviction-controller",
    rules: [],
    conditionalRules: [
      [
        { gate: "DRADeviceTaints" },
        rule(`${READ} delete`, "core", "pods"),
        rule("update patch", "core", "pods/status"),
        rule(READ, "resource.k8s.io", "resourceclaims"),
        rule(READ, "resource.k8s.io", "resourceslices"),
        rule(READ, "resource.k8s.io", "deviceclasses"),
        eventsRule,
      ],
      [
        { gate: "DRADeviceTaintRules" },
        rule("update patch", "resource.k8s.io", "devicetaintrules/status"),
        rule(READ, "resource.k8s.io", "devicetaintrules"),
      ],
    ],
    create: async (ctx, s) =>
      ctx.gates.enabled("DRADeviceTaints")
        ? (await import("../devicetainteviction/controller.ts")).deviceTaintEviction(
            ctx,
            s.concurrentDeviceTaintEvictionSyncs,
          )
        : undefined,
  },
  "ttl-controller": {
    serviceAccount: "ttl-controller",
    rules: [rule("list watch update patch", "core", "nodes"), eventsRule],
    aliases: ["ttl"],
    create: async (ctx) => (await import("../ttl/controller.ts")).ttlController(ctx),
  },
};
