// The controllers of volumes.
import { eventsRule, READ, rule } from "../../api/rules/rbac.ts";
import type { ControllerDescriptors } from "./descriptor.ts";

export const volumeControllers: ControllerDescriptors = {
  "persistentvolumeclaim-protection-controller": {
    serviceAccount: "pvc-protection-controller",
    rules: [
      rule("get list watch update", "core", "persistentvolumeclaims"),
      rule(READ, "core", "pods"),
      eventsRule,
    ],
    conditionalRules: [
      [{ since: "1.36" }, rule("update", "core", "persistentvolumeclaims/status")],
    ],
    aliases: ["pvc-protection"],
    create: async (ctx) =>
      (await import("../storageprotection/controller.ts")).pvcProtectionController(ctx),
  },
  "persistentvolume-protection-controller": {
    serviceAccount: "pv-protection-controller",
    rules: [rule("get list watch update", "core", "persistentvolumes"), eventsRule],
    aliases: ["pv-protection"],
    create: async (ctx) =>
      (await import("../storageprotection/controller.ts")).pvProtectionController(ctx),
  },
  "volumeattributesclass-protection-controller": {
    serviceAccount: "volumeattributesclass-protection-controller",
    rules: [
      rule(READ, "core", "persistentvolumeclaims"),
      rule(READ, "core", "persistentvolumes"),
      rule("get list watch update", "storage.k8s.io", "volumeattributesclasses"),
      eventsRule,
    ],
    create: async (ctx) =>
      ctx.gates.has("VolumeAttributesClassV1") || ctx.gates.enabled("VolumeAttributesClass")
        ? (await import("../storageprotection/controller.ts")).vacProtectionController(ctx)
        : undefined,
  },
  "persistentvolume-binder-controller": {
    serviceAccount: "persistent-volume-binder",
    rules: [
      rule("get list watch create update delete", "core", "persistentvolumes"),
      rule("update", "core", "persistentvolumes/status"),
      rule("get list watch update", "core", "persistentvolumeclaims"),
      rule("update", "core", "persistentvolumeclaims/status"),
      rule("get list watch create delete", "core", "pods"),
      rule(READ, "storage.k8s.io", "storageclasses"),
      rule("list watch", "core", "nodes"),
      eventsRule,
      rule("watch", "core", "events"),
    ],
    conditionalRules: [[{ until: "1.36" }, rule("get", "core", "services")]],
    aliases: ["persistentvolume-binder"],
    create: async (ctx, settings) =>
      (await import("../persistentvolume/controller.ts")).persistentVolumeBinder(ctx, settings),
  },
  "ephemeral-volume-controller": {
    serviceAccount: "ephemeral-volume-controller",
    rules: [
      rule(READ, "core", "pods"),
      rule("update", "core", "pods/finalizers"),
      rule("get list watch create", "core", "persistentvolumeclaims"),
      eventsRule,
    ],
    aliases: ["ephemeral-volume"],
    create: async (ctx, s) =>
      (await import("../ephemeralvolume/controller.ts")).ephemeralVolumeController(
        ctx,
        s.concurrentEphemeralvolumeSyncs,
      ),
  },
  "persistentvolume-attach-detach-controller": {
    serviceAccount: "attachdetach-controller",
    rules: [
      rule("list watch", "core", "persistentvolumeclaims persistentvolumes"),
      rule(READ, "core", "nodes"),
      rule("update patch", "core", "nodes/status"),
      rule("list watch", "core", "pods"),
      eventsRule,
      rule("get list watch create delete", "storage.k8s.io", "volumeattachments"),
      rule(READ, "storage.k8s.io", "csidrivers"),
      rule(READ, "storage.k8s.io", "csinodes"),
    ],
    aliases: ["attachdetach"],
    create: async (ctx, s) =>
      (await import("../attachdetach/controller.ts")).attachDetachController(
        ctx,
        !s.disableForceDetachOnTimeout,
      ),
  },
  "persistentvolume-expander-controller": {
    serviceAccount: "expand-controller",
    rules: [
      rule("get list watch update patch", "core", "persistentvolumes"),
      rule("update patch", "core", "persistentvolumeclaims/status"),
      rule(READ, "core", "persistentvolumeclaims"),
      eventsRule,
    ],
    conditionalRules: [[{ until: "1.36" }, rule("get", "core", "services")]],
    aliases: ["persistentvolume-expander"],
    create: async (ctx) =>
      (await import("../volumeexpand/controller.ts")).volumeExpandController(ctx),
  },
};
