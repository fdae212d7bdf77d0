// The add-ons, by the names that `--disable` takes.
import { join } from "node:path";
import { list } from "../../api/options/option.ts";
import type { Component } from "../../platform/component.ts";
import { setting } from "../model/setting.ts";
import { checkedList } from "../model/setting-values.ts";
import { type ClusterSpec, isEnabled } from "../model/spec.ts";
import type { Addon, NodeContext } from "./addon.ts";

const classes = () => import("./classes.ts");

export const addons: Readonly<Record<string, Addon>> = {
  dns: {
    withControlPlane: async (context) => context.nodeIp && (await import("./dns.ts")).startDns(context, context.nodeIp),
    uninstall: async (api) => (await import("./dns.ts")).removeDns(api),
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
  simulation: {
    // Earlier, simulated nodes would be allocated the pod CIDRs of the real ones.
    afterNodes: async (context) =>
      (context.options.simulatedNodes || context.cluster.simulatedNodes) && (await import("./simulation.ts")).startSimulation(context),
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
