// Everything that imitates kind and kubeadm. This file is the Distribution that cluster/ calls.
// Every process of a kind cluster loads it, so each member imports its code when it is called.

import { join } from "node:path";
import { adminSpec } from "../cluster/credentials/api-server.ts";
import { isKeyAlgorithm } from "../cluster/credentials/key-algorithms.ts";
import { boundAddress } from "../cluster/model/bind-address.ts";
import type { Distribution, StaticPods } from "../cluster/model/distribution.ts";
import type { ClusterSpec } from "../cluster/model/spec.ts";
import { LOCAL_PATH_ROOT, localPathVolumes } from "../provisioner/volume-types.ts";
import { addonTable } from "./contents/addons.ts";
import { ADMINS } from "./kubeadm/admins.ts";
import { isFileOnlyFlag } from "./kubeadm/file-only-flags.ts";
import {
  controlPlaneHost,
  hasKubeadmFiles,
  KUBEADM_KEY_ALGORITHM,
  offersKindnet,
} from "./kubeadm/node.ts";
import { nodeEnvironment, nodePrograms } from "./node/shell.ts";

const loadFiles = () => import("./kubeadm/control-plane-files.ts");
const loadPlane = () => import("./control-plane/from-manifests.ts");
const loadWait = () => import("./control-plane/wait-for-api.ts");
const loadMigration = () => import("./kubeadm/loopback-metrics.ts");

const staticPods: StaticPods = {
  // Unlike system:masters, kubeadm's group is subject to RBAC, and no policy exempts it.
  adminSpec: { ...adminSpec, organizations: [ADMINS] },
  migrate: async (context) => (await loadMigration()).keepMetricsAddresses(context),
  async writeFiles(options, pki, root) {
    const host = controlPlaneHost(options.cluster, options.cluster.port);
    return (await loadFiles()).prepareControlPlaneNode(options, pki, host, root);
  },
  start: async (instance) => (await loadPlane()).controlPlaneFromManifests(instance),
  waitForApi: async (...args) => (await loadWait()).waitForStaticPods(...args),
};

export function kindDistribution(spec: Partial<ClusterSpec>): Distribution {
  const { nodeMounts = [], kubeadm } = spec;
  const algorithm = kubeadm?.cluster?.encryptionAlgorithm;
  return {
    settings: {
      isFileOnlyFlag,
      checkChange: async (...args) => (await import("./settings.ts")).checkNotIgnored(...args),
      // A static pod reads a mounted file whenever its user restarts it.
      isReadInPlace: (file) =>
        nodeMounts.some(({ hostPath }) => `${file}/`.startsWith(join(hostPath, "/"))),
    },
    controlPlane: {
      // 0.4.0 stored any value, and ignored it.
      keyAlgorithm: isKeyAlgorithm(algorithm) ? algorithm : KUBEADM_KEY_ALGORITHM,
      // kind writes its apiServerAddress, so that the pods of another cluster can use the kubeconfig.
      clientHost: boundAddress(spec),
      staticPods: (dir) => (hasKubeadmFiles(dir, spec) ? staticPods : undefined),
    },
    nodes: {
      addons: async (node) => (await import("./node/addons.ts")).kindAddons(node),
      hasNetworkAddon: offersKindnet(spec),
      volumes: { provisioner: localPathVolumes.provisioner, path: LOCAL_PATH_ROOT },
      programs: (index) => nodePrograms(spec, index),
      environment: nodeEnvironment,
    },
    addons: addonTable(),
    hasAddonPods: true,
    examinePods: async (...args) => (await import("./health/examine.ts")).examinePods(...args),
  };
}
