// The add-ons, by the names that `--disable` takes.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { list } from "../../api/options/option.ts";
import type { Component } from "../../platform/component.ts";
import { nodeName } from "../model/node-layout.ts";
import { setting } from "../model/setting.ts";
import { checkedList } from "../model/setting-values.ts";
import { type ClusterSpec, isEnabled } from "../model/spec.ts";
import type { Addon, NodeContext } from "./addon.ts";

const classes = () => import("./classes.ts");
const usual = () => import("./usual-objects.ts");
const images = () => import("./images.ts");
const withdrawRegistry: NonNullable<Addon["uninstall"]> = async (api) => (await import("./registry-hosting.ts")).withdraw(api);

export const addons: Readonly<Record<string, Addon>> = {
  dns: {
    withControlPlane: async (context) =>
      context.nodeIp && !context.cluster.joinedControlPlane && (await import("./dns.ts")).startDns(context, context.nodeIp),
    async afterNodes(context) {
      const { api, cluster, nodeIp, setup } = context;
      if (cluster.joinedControlPlane) await (await import("./dns.ts")).startJoinedDns(context, cluster.joinedControlPlane.address);
      else if (nodeIp) await setup("dns-objects", async () => (await usual()).createDnsObjects(api, cluster.clusterDomain));
    },
    uninstall: async (api) => Promise.all([(await import("./dns.ts")).removeDns(api), (await usual()).removeCorefile(api)]),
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
  // The control plane and each node's proxy open the ports.
  "metrics-endpoints": {
    withControlPlane: async ({ api, nodeIp, setup }) =>
      nodeIp && setup("metrics-services", async () => (await usual()).createMetricsServices(api)),
    uninstall: async (api) => (await usual()).removeMetricsServices(api),
  },
  "role-label": {
    afterNodes: async ({ api, cluster, nodeIp, setup }) =>
      nodeIp && setup("role-label", async () => (await usual()).labelControlPlane(api, nodeName(cluster, 0))),
    uninstall: async (api) => (await usual()).unlabelControlPlane(api),
  },
  gateway: {
    // On one machine only: two would each point the same EndpointSlices at themselves.
    withControlPlane: async (context) =>
      context.nodeIp && !context.cluster.joinedControlPlane && (await import("./gateway.ts")).startGateway(context, context.nodeIp),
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
  simulation: {
    // Earlier, simulated nodes would be allocated the pod CIDRs of the real ones.
    afterNodes: async (context) =>
      (context.options.simulatedNodes || context.cluster.simulatedNodes) && (await import("./simulation.ts")).startSimulation(context),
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
  // These two are parts of the controller manager and of the API server, where `controlPlane` leaves them out.
  "load-balancers": {},
  console: {},
};

/** The components of a node's add-ons, not yet started. */
export function nodeAddons(spec: Pick<ClusterSpec, "disable">, context: NodeContext): Promise<Component[]> {
  return Promise.all(
    Object.entries(addons).flatMap(([name, { onEveryNode }]) => (onEveryNode && isEnabled(spec, name) ? [onEveryNode(context)] : [])),
  );
}

const names = Object.keys(addons);

function addonName(name: string): string {
  if (!names.includes(name)) throw new Error(`must be among ${names.join(", ")}`);
  return name;
}

export const disableSetting = setting("addons.disable", "restart", {
  ...checkedList(list("ADDON", [], `add-on that does not run (${names.join(", ")}); may be repeated`), addonName),
  schema: { type: "array", items: { enum: names } },
});
