// The add-ons, by the names that `--disable` takes.

import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Component } from "../../platform/component.ts";
import { roleOf } from "../model/cluster-file.ts";
import { firstNodeAddress, nodeName } from "../model/node-layout.ts";
import { type addonNames, type ClusterSpec, isEnabled } from "../model/spec.ts";
import type { Addon, NodeContext } from "./addon.ts";

const classes = () => import("./classes.ts");
const standard = () => import("./standard-objects.ts");
const images = () => import("./images.ts");
const withdrawRegistry: NonNullable<Addon["uninstall"]> = async (api) => (await import("./registry-hosting.ts")).withdraw(api);
const removeSystemPods: NonNullable<Addon["uninstall"]> = async (api) =>
  (await import("../system-pods/publisher.ts")).removeSystemPods(api);

export const addons: Readonly<Record<(typeof addonNames)[number], Addon>> = {
  dns: {
    withControlPlane: async (context) =>
      context.nodeIp && roleOf(context.cluster) === "first" && (await import("./dns.ts")).startDns(context, context.nodeIp),
    async afterNodes(context) {
      const { api, cluster, nodeIp, setup } = context;
      if (roleOf(cluster) === "control-plane") await (await import("./dns.ts")).startJoinedDns(context, firstNodeAddress(cluster));
      else if (nodeIp) await setup("dns-objects", async () => (await standard()).createDnsObjects(api, cluster.clusterDomain));
    },
    uninstall: async (api) => Promise.all([(await import("./dns.ts")).removeDns(api), (await standard()).removeCorefile(api)]),
  },
  provisioner: {
    withControlPlane: async ({ api, nodeIp, setup }) =>
      nodeIp && setup("storage-class", async () => (await classes()).createOnce(api, "StorageClass")),
    async onEveryNode({ transport, nodeName, dir }) {
      const { Provisioner } = await import("../../provisioner/mod.ts");
      return new Provisioner({ transport, nodeName, root: join(dir, "volumes") });
    },
    uninstall: async (api) => (await classes()).removeClass(api, "StorageClass"),
  },
  "runtime-class": {
    withControlPlane: async ({ api, nodeIp, setup }) =>
      nodeIp && setup("runtime-class", async () => (await classes()).createOnce(api, "RuntimeClass")),
    uninstall: async (api) => (await classes()).removeClass(api, "RuntimeClass"),
  },
  // This add-on only creates the Services. The control plane and each node's kube-proxy open the metrics ports themselves.
  "metrics-endpoints": {
    withControlPlane: async ({ api, nodeIp, setup }) =>
      nodeIp && setup("metrics-services", async () => (await standard()).createMetricsServices(api)),
    uninstall: async (api) => (await standard()).removeMetricsServices(api),
  },
  "role-label": {
    afterNodes: async ({ api, cluster, nodeIp, setup, keep }) => {
      if (!nodeIp) return;
      const { keepRoleLabel, labelControlPlane } = await standard();
      await setup("role-label", () => labelControlPlane(api, nodeName(cluster, 0)));
      keep(keepRoleLabel(api, nodeName(cluster, 0)));
    },
    uninstall: async (api) => (await standard()).unlabelControlPlane(api),
  },
  gateway: {
    withControlPlane: async (context) =>
      context.nodeIp && roleOf(context.cluster) === "first" && (await import("./gateway.ts")).startGateway(context, context.nodeIp),
    afterNodes: async (context) =>
      roleOf(context.cluster) === "control-plane" && (await import("./gateway.ts")).startJoinedGateway(context),
    uninstall: async (api) => (await import("./gateway.ts")).removeGateway(api),
  },
  "image-sync": {
    afterNodes: async (context) => context.nodeIp && (await images()).startImageSync(context),
  },
  registry: {
    async afterNodes(context) {
      const { cluster, nodeIp, dir, api, setup } = context;
      if (nodeIp && cluster.registry) await (await images()).startRegistry(context, nodeIp);
      else if (existsSync(dir.file("registry"))) await setup("registry-removal", () => withdrawRegistry(api));
    },
    uninstall: withdrawRegistry,
  },
  // Each node publishes its own components: see `startNode`.
  "system-pods": {
    async afterNodes(context) {
      const { cluster, previous, nodeIp, api, setup } = context;
      if (nodeIp && cluster.systemPods) await (await import("./system-pods.ts")).publishControlPlane(context, nodeIp);
      else if (previous.systemPods) await setup("system-pods-removal", () => removeSystemPods(api));
    },
    uninstall: removeSystemPods,
  },
  simulation: {
    // If this started earlier, simulated nodes would be allocated the pod CIDRs of the real ones.
    afterNodes: async (context) =>
      (context.cluster.simulatedNodes || context.previous.simulatedNodes) && (await import("./simulation.ts")).startSimulation(context),
  },
  manifests: {
    afterNodes: async (context) =>
      context.cluster.manifests && (await import("./manifests.ts")).startManifests(context, context.cluster.manifests),
  },
  backups: {
    async afterNodes({ dir, cluster, adopt }) {
      if (!cluster.backupSchedule) return;
      const schedule = (await import("../backup/schedule.ts")).backupScheduleOf(dir, cluster);
      adopt(schedule);
      await schedule.start();
    },
  },
  // These two run inside the controller manager and the API server. `controlPlane` checks whether they are enabled.
  "load-balancers": {},
  console: {},
  // No hooks are needed: each node checks at startup whether kube-proxy is enabled.
  "kube-proxy": {},
};

/** The components of a node's add-ons, not yet started. */
export function nodeAddons(spec: Pick<ClusterSpec, "disable">, context: NodeContext): Promise<Component[]> {
  return Promise.all(
    Object.entries(addons).flatMap(([name, { onEveryNode }]) => (onEveryNode && isEnabled(spec, name) ? [onEveryNode(context)] : [])),
  );
}
