// Everything that imitates kind and kubeadm. This file is the Distribution that cluster/ calls.
// Every process of a kind cluster loads it, so each member imports its code when it is called.

import { join } from "node:path";
import type { ControlPlaneConventions } from "../cluster/control-plane/start.ts";
import { adminSpec } from "../cluster/credentials/admin-spec.ts";
import { isKeyAlgorithm } from "../cluster/credentials/key-algorithms.ts";
import { Pki } from "../cluster/credentials/pki.ts";
import { kubunDistribution } from "../cluster/distribution.ts";
import { boundAddress } from "../cluster/model/bind-address.ts";
import type { Distribution } from "../cluster/model/distribution.ts";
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
const loadMigration = () => import("../migrations/kind/10-loopback-metrics.ts");

/** A control plane that takes its settings from files on its node. */
const staticPods: Omit<ControlPlaneConventions, "clientHost" | "pregenerateKeys" | "etcdTls"> = {
  // Unlike system:masters, kubeadm's group is subject to RBAC, and no policy exempts it.
  adminSpec: { ...adminSpec, organizations: [ADMINS] },
  readsManifests: true,
  migrate: async (context) => (await loadMigration()).keepMetricsAddresses(context),
  async writeFiles(options, pki, root) {
    const host = controlPlaneHost(options.cluster, options.cluster.port);
    return (await loadFiles()).prepareControlPlaneNode(options, pki, host, root);
  },
  startControlPlane: async (instance) => (await loadPlane()).controlPlaneFromManifests(instance),
  waitForApi: async (...args) => (await loadWait()).waitForStaticPods(...args),
};

function controlPlaneOf(
  spec: Partial<ClusterSpec>,
  dir: { path: string },
): ControlPlaneConventions {
  const own = kubunDistribution.controlPlane(dir);
  const stored = spec.kubeadm?.cluster?.encryptionAlgorithm;
  // Only a new cluster needs keys, and its value has been checked.
  const algorithm = isKeyAlgorithm(stored) ? stored : KUBEADM_KEY_ALGORITHM;
  return {
    ...(hasKubeadmFiles(dir, spec) ? staticPods : own),
    // kind writes its apiServerAddress, so that the pods of another cluster can use the kubeconfig.
    clientHost: boundAddress(spec) || own.clientHost,
    pregenerateKeys: (dir) => Pki.open(dir.file("pki")).pregenerateServiceAccountKeys(algorithm),
    etcdTls: async () =>
      spec.kubeadm?.cluster?.etcd
        ? (await import("./kubeadm/etcd-tls.ts")).etcdTlsOf(spec.kubeadm.cluster)
        : {},
  };
}

export function kindDistribution(spec: Partial<ClusterSpec>): Distribution {
  const { nodeMounts = [] } = spec;
  return {
    settings: {
      isFileOnlyFlag,
      checkChange: async (...args) => (await import("./settings.ts")).checkNotIgnored(...args),
      checkFiles: async (...args) => (await import("./check-files.ts")).checkNodeFiles(...args),
      // A static pod reads a mounted file whenever its user restarts it.
      isReadInPlace: (file) =>
        nodeMounts.some(({ hostPath }) => `${file}/`.startsWith(join(hostPath, "/"))),
    },
    controlPlane: (dir) => controlPlaneOf(spec, dir),
    nodes: {
      addons: async (node) => (await import("./node/addons.ts")).kindAddons(node),
      hasNetworkAddon: offersKindnet(spec),
      provisioners: [{ name: localPathVolumes.provisioner, path: LOCAL_PATH_ROOT }],
      programs: (index) => nodePrograms(spec, index),
      environment: nodeEnvironment,
    },
    addons: addonTable(),
    hasAddonPods: true,
    examineComponents: async (...args) =>
      (await import("./health/examine.ts")).examinePods(...args),
  };
}
