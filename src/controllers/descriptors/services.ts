// The controllers of Services and their endpoints.
import { eventsRule, READ, rule } from "../../api/rules/rbac.ts";
import type { ControllerDescriptors } from "./descriptor.ts";

export const serviceControllers: ControllerDescriptors = {
  "endpointslice-controller": {
    serviceAccount: "endpointslice-controller",
    rules: [
      rule(READ, "core", "nodes pods services"),
      rule("update", "core", "services/finalizers"),
      rule("get list watch create update delete", "discovery.k8s.io", "endpointslices"),
      eventsRule,
    ],
    aliases: ["endpointslice"],
    create: async (ctx, s) =>
      (await import("../endpointslice/controller.ts")).endpointSliceController(ctx, s),
  },
  "endpointslice-mirroring-controller": {
    serviceAccount: "endpointslicemirroring-controller",
    rules: [
      rule(READ, "core", "endpoints services"),
      rule("update", "core", "services/finalizers"),
      rule("update", "core", "endpoints/finalizers"),
      rule("get list watch create update delete", "discovery.k8s.io", "endpointslices"),
      eventsRule,
    ],
    aliases: ["endpointslicemirroring"],
    create: async (ctx, s) =>
      (await import("../endpointslicemirroring/controller.ts")).endpointSliceMirroringController(
        ctx,
        s.mirroringConcurrentServiceEndpointSyncs,
        s.mirroringMaxEndpointsPerSubset,
        s.mirroringEndpointsliceUpdatesBatchPeriod,
      ),
  },
  "endpoints-controller": {
    serviceAccount: "endpoint-controller",
    rules: [
      rule(READ, "core", "pods services"),
      rule("get list watch create update delete", "core", "endpoints"),
      rule("create", "core", "endpoints/restricted"),
      eventsRule,
    ],
    aliases: ["endpoint"],
    create: async (ctx, s) =>
      (await import("../endpoints/controller.ts")).endpointsController(
        ctx,
        s.concurrentEndpointSyncs,
        s.components,
        s.endpointUpdatesBatchPeriod,
      ),
  },
  "service-cidr-controller": {
    serviceAccount: "service-cidrs-controller",
    rules: [
      rule("get list watch update patch", "networking.k8s.io", "servicecidrs"),
      rule("update patch", "networking.k8s.io", "servicecidrs/finalizers"),
      rule("update patch", "networking.k8s.io", "servicecidrs/status"),
      rule(READ, "networking.k8s.io", "ipaddresses"),
      eventsRule,
    ],
    create: async (ctx) =>
      (await import("../servicecidr/controller.ts")).serviceCidrController(ctx),
  },
  "service-lb-controller": {
    serviceAccount: "service-controller",
    rules: [
      rule(READ, "core", "services"),
      rule("update patch", "core", "services/status"),
      rule("list watch", "core", "nodes"),
      eventsRule,
      // Unlike upstream's, it allocates addresses, as IPAddress objects.
      rule("get list watch create delete", "networking.k8s.io", "ipaddresses"),
    ],
    aliases: ["service"],
    create: async (ctx, s) =>
      s.loadBalancerCidr
        ? (await import("../loadbalancer/controller.ts")).loadBalancerController(
            ctx,
            s.loadBalancerCidr,
            s.loadBalancerNodeIp,
            s.externalLoadBalancers,
            s.loadBalancerSeed,
          )
        : undefined,
  },
};
