// kubun's own distribution. Every command loads it, so each member imports its code when it is called.

import type { ControlPlaneConventions } from "./control-plane/start.ts";
import { adminSpec } from "./credentials/admin-spec.ts";
import type { Distribution } from "./model/distribution.ts";

const loadPlane = () => import("./control-plane/from-spec.ts");
const loadNodeAddons = () => import("./node/default-addons.ts");
const loadProbes = () => import("./health/probes.ts");

const controlPlane: ControlPlaneConventions = {
  adminSpec,
  clientHost: "127.0.0.1",
  readsManifests: false,
  // P-256 keys are made at once, where they are first read.
  pregenerateKeys: async () => {},
  etcdTls: async () => ({}),
  migrate: async () => {},
  writeFiles: async () => undefined,
  startControlPlane: async (instance) => (await loadPlane()).controlPlaneFromSpec(instance),
  // The API serves as soon as the control plane has started.
  waitForApi: async () => undefined,
};

export const kubunDistribution: Distribution = {
  settings: {
    isFileOnlyFlag: () => false,
    checkChange: async () => {},
    checkFiles: async () => {},
    isReadInPlace: () => false,
  },
  controlPlane: () => controlPlane,
  nodes: {
    addons: async (node) => (await loadNodeAddons()).defaultAddons(node),
    hasNetworkAddon: false,
    provisioners: [],
    programs: () => ({}),
    environment: () => process.env,
  },
  addons: {},
  hasAddonPods: false,
  examineComponents: async (...args) => (await loadProbes()).examineComponents(...args),
};
