// The add-ons, by the names that `--disable` takes.

import { existsSync } from "node:fs";
import type { ApiTransport } from "../../client/transport.ts";
import type { Component } from "../../platform/component.ts";
import { roleOf } from "../model/cluster-file.ts";
import type { ClusterSettings } from "../model/cluster-settings.ts";
import { type Distribution, distributionOf } from "../model/distribution.ts";
import { RESTORED_VOLUMES_DIR } from "../model/layout.ts";
import { nodeName, volumesDirOf } from "../model/node-layout.ts";
import { type addonNames, isAddonEnabled } from "../model/spec.ts";
import type { Addon, NodeContext } from "./addon.ts";

const loadClasses = () => import("./classes.ts");
const loadStandardObjects = () => import("./standard-objects.ts");
const loadMetricsServices = () => import("./metrics-services.ts");
const loadImages = () => import("./images.ts");
const uninstallRegistry = async (api: ApiTransport): Promise<unknown> =>
  (await import("./registry-hosting.ts")).removeRegistryHosting(api);
const removeSystemPods = async (api: ApiTransport): Promise<unknown> =>
  (await import("./system-pods/publisher.ts")).removeSystemPods(api);

const addons: Readonly<Record<(typeof addonNames)[number], Addon>> = {
  dns: {
    onApiServerReady: async (context) =>
      context.nodeIp &&
      roleOf(context.cluster) === "first" &&
      (await import("./dns.ts")).startDns(context, context.nodeIp),
    async onNodesReady(context) {
      const { api, cluster, nodeIp, runSetupTask } = context;
      if (roleOf(cluster) === "control-plane")
        await (await import("./dns.ts")).startJoinedDns(context);
      else if (nodeIp)
        await runSetupTask("dns-objects", async () =>
          (await loadStandardObjects()).createDnsObjects(api, cluster.clusterDomain),
        );
    },
    uninstall: async (api) =>
      Promise.all([
        (await import("./dns.ts")).removeDns(api),
        (await loadStandardObjects()).removeCorefile(api),
      ]),
  },
  provisioner: {
    onApiServerReady: async ({ api, nodeIp, runSetupTask }) =>
      nodeIp &&
      runSetupTask("storage-class", async () =>
        (await loadClasses()).createClassOnce(api, "StorageClass"),
      ),
    async onStarted({ api, dir, addHiddenComponent }) {
      if (existsSync(dir.file(RESTORED_VOLUMES_DIR)))
        addHiddenComponent((await import("./restored-volumes.ts")).startVolumeDelivery(api, dir));
    },
    async createNodeComponent({ transport, nodeName, dir }) {
      const { Provisioner } = await import("../../provisioner/mod.ts");
      return new Provisioner({ transport, nodeName, root: volumesDirOf({ dir }) });
    },
    uninstall: async (api) => (await loadClasses()).removeClass(api, "StorageClass"),
  },
  "runtime-class": {
    onApiServerReady: async ({ api, nodeIp, runSetupTask }) =>
      nodeIp &&
      runSetupTask("runtime-class", async () =>
        (await loadClasses()).createClassOnce(api, "RuntimeClass"),
      ),
    uninstall: async (api) => (await loadClasses()).removeClass(api, "RuntimeClass"),
  },
  // This add-on only creates the Services. The control plane and each node's kube-proxy open the
  // metrics ports themselves.
  "metrics-endpoints": {
    onApiServerReady: async ({ api, nodeIp, runSetupTask }) =>
      nodeIp &&
      runSetupTask("metrics-services", async () =>
        (await loadMetricsServices()).createMetricsServices(api),
      ),
    uninstall: async (api) => (await loadMetricsServices()).removeMetricsServices(api),
  },
  "role-label": {
    onNodesReady: async ({ api, cluster, nodeIp, runSetupTask, addHiddenComponent }) => {
      if (!nodeIp) return;
      const { roleLabelReconciler, labelControlPlane } = await loadStandardObjects();
      await runSetupTask("role-label", () => labelControlPlane(api, nodeName(cluster, 0)));
      addHiddenComponent(roleLabelReconciler(api, nodeName(cluster, 0)));
    },
    uninstall: async (api) => (await loadStandardObjects()).unlabelControlPlane(api),
  },
  gateway: {
    onApiServerReady: async (context) =>
      context.nodeIp &&
      roleOf(context.cluster) === "first" &&
      (await import("./gateway.ts")).startGateway(context, context.nodeIp),
    onNodesReady: async (context) =>
      roleOf(context.cluster) === "control-plane" &&
      (await import("./gateway.ts")).startJoinedGateway(context),
    uninstall: async (_, context) => (await import("./gateway.ts")).removeGateway(context),
  },
  "image-sync": {
    onStarted: async (context) => context.nodeIp && (await loadImages()).startImageSync(context),
  },
  registry: {
    async onNodesReady(context) {
      const { cluster, nodeIp, dir, api, runSetupTask } = context;
      if (nodeIp && cluster.registry) await (await loadImages()).startRegistry(context, nodeIp);
      else if (existsSync(dir.file("registry")))
        await runSetupTask("registry-removal", () => uninstallRegistry(api));
    },
    uninstall: uninstallRegistry,
  },
  // Each node publishes its own components: see `startNode`.
  "system-pods": {
    async onNodesReady(context) {
      const { cluster, previous, nodeIp, api, runSetupTask } = context;
      if (nodeIp && cluster.systemPods)
        await (await import("./system-pods.ts")).publishControlPlane(context, nodeIp);
      else if (previous.systemPods)
        await runSetupTask("system-pods-removal", () => removeSystemPods(api));
    },
    uninstall: removeSystemPods,
  },
  simulation: {
    // If this started earlier, simulated nodes would be allocated the pod CIDRs of the real ones.
    onNodesReady: async (context) =>
      (context.cluster.simulatedNodes || context.previous.simulatedNodes) &&
      (await import("./simulation.ts")).startSimulation(context),
  },
  manifests: {
    onNodesReady: async (context) =>
      context.cluster.manifests &&
      (await import("./manifests.ts")).startManifests(context, context.cluster.manifests),
  },
  backups: {
    async onNodesReady({ dir, cluster, addComponent }) {
      if (!cluster.backupSchedule) return;
      const schedule = (await import("./backup-schedule.ts")).backupScheduleOf(dir, cluster);
      addComponent(schedule);
      await schedule.start();
    },
  },
  // These two run inside the controller manager and the API server. `controlPlane` checks whether
  // they are enabled.
  "load-balancers": {},
  console: {},
  // No hooks are needed: each node checks at startup whether kube-proxy is enabled.
  "kube-proxy": {},
};

export const addonsOf = (distribution: Distribution): [name: string, Addon][] =>
  Object.entries({ ...addons, ...distribution.addons });

/** The components of a node's add-ons, not yet started. */
export async function nodeAddons(spec: ClusterSettings, node: NodeContext): Promise<Component[]> {
  return Promise.all(
    addonsOf(await distributionOf(spec)).flatMap(([name, { createNodeComponent }]) =>
      createNodeComponent && isAddonEnabled(spec, name) ? [createNodeComponent(node)] : [],
    ),
  );
}
