// The controllers that work on objects of every kind.
import { eventsRule, rule } from "../../api/rules/rbac.ts";
import type { ControllerDescriptors } from "./descriptor.ts";

export const allKindsControllers: ControllerDescriptors = {
  "namespace-controller": {
    serviceAccount: "namespace-controller",
    rules: [
      rule("get list watch delete", "core", "namespaces"),
      rule("update", "core", "namespaces/finalize namespaces/status"),
      rule("get list watch delete deletecollection", "*", "*"),
    ],
    aliases: ["namespace"],
    create: async (ctx, s) =>
      (await import("../namespace/controller.ts")).namespaceController(ctx, s),
  },
  "resourcequota-controller": {
    serviceAccount: "resourcequota-controller",
    rules: [
      rule("list watch", "*", "*"),
      rule("update", "core", "resourcequotas/status"),
      eventsRule,
    ],
    aliases: ["resourcequota"],
    create: async (ctx, s) =>
      (await import("../resourcequota/controller.ts")).resourceQuotaController(
        ctx,
        s.concurrentResourceQuotaSyncs,
        s.resourceQuotaSyncPeriod,
      ),
  },
  "storage-version-migrator-controller": {
    serviceAccount: "storage-version-migrator-controller",
    rules: [],
    conditionalRules: [
      [{ gate: "StorageVersionMigrator", until: "1.37" }, rule("list create patch", "*", "*")],
      [{ gate: "StorageVersionMigrator", since: "1.37" }, rule("list patch", "*", "*")],
      [
        { gate: "StorageVersionMigrator", since: "1.36" },
        rule("get", "apiextensions.k8s.io", "customresourcedefinitions"),
        rule("patch", "apiextensions.k8s.io", "customresourcedefinitions/status"),
      ],
      [
        { gate: "StorageVersionMigrator" },
        rule("update", "storagemigration.k8s.io", "storageversionmigrations/status"),
      ],
    ],
    aliases: ["svm"],
    create: async (ctx) =>
      ctx.gates.enabled("StorageVersionMigrator")
        ? (await import("../storageversionmigrator/controller.ts")).storageVersionMigrator(ctx, 2)
        : undefined,
  },
  "garbage-collector-controller": {
    serviceAccount: "generic-garbage-collector",
    rules: [rule("get list watch update patch delete", "*", "*"), eventsRule],
    aliases: ["garbagecollector"],
    create: async (ctx, s) =>
      (await import("../garbagecollector/controller.ts")).garbageCollector(
        ctx,
        s.concurrentGcSyncs,
      ),
  },
};
