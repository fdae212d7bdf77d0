// A kind cluster's components read its files and objects. A changed setting reaches only those
// files that the user has not edited.
import { basename } from "node:path";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import type { DataDir } from "../cluster/model/data-dir.ts";
import { nodeHomes, nodeName } from "../cluster/model/node-layout.ts";
import { remedy } from "../cluster/model/remedy.ts";
import {
  type ClusterSpec,
  fieldPlaceholder,
  isAddonEnabled,
  type SettingKey,
} from "../cluster/model/spec.ts";
import { nodeRootOf } from "../cluster/node/node-root.ts";
import { kubeletDir } from "../cluster/node/paths.ts";
import { changedKeys, RefusedChange } from "../cluster/spec/changes.ts";
import { SpecError } from "../components/model/spec-error.ts";
import { editedFiles } from "./kubeadm/generated-files.ts";
import { KUBERNETES_DIR } from "./kubeadm/node.ts";

/** The settings that go into each generated file. */
const settingsByFile: Readonly<Record<string, readonly SettingKey[]>> = {
  "kube-apiserver.yaml": ["apiServerArgs", "featureGates", "secretsEncryption"],
  "kube-controller-manager.yaml": ["controllerManagerArgs", "featureGates"],
  "kube-scheduler.yaml": ["schedulerArgs", "schedulerConfig", "featureGates"],
  "config.yaml": ["kubeletConfig", "featureGates"],
  "kubeadm-flags.env": ["kubeletArgs", "kubeletConfig"],
};

function checkFiles(dir: DataDir, cluster: ClusterFile, changed: readonly SettingKey[]): void {
  for (const home of nodeHomes(dir, cluster)) {
    const root = cluster.isolateNodes ? nodeRootOf(home.index) : "";
    for (const file of [KUBERNETES_DIR, kubeletDir(home)].flatMap((at) => editedFiles(root, at))) {
      const key = settingsByFile[basename(file)]?.find((each) => changed.includes(each));
      if (!key) continue;
      const shell = remedy(["hosts", "exec", nodeName(cluster, home.index), "--", "sh"]);
      throw new SpecError(
        `${fieldPlaceholder(key)}: ${file} has been edited, and is kept as it is: make the change there, in ${shell}`,
      );
    }
  }
}

/** Throws a SpecError for a change that would have no effect on the running cluster. */
export function checkNotIgnored(dir: DataDir, stored: ClusterFile, desired: ClusterSpec): void {
  const changed = changedKeys(stored, desired);
  const proxyKey = changed.find((key) => key === "proxyArgs" || key === "proxyConfig");
  if (proxyKey)
    throw new SpecError(
      `${fieldPlaceholder(proxyKey)}: as in kind, kube-proxy reads its ConfigMap: run ${remedy("kubectl -n kube-system edit configmap kube-proxy")}, and then ${remedy("kubectl -n kube-system rollout restart daemonset kube-proxy")}`,
    );
  const addon = ["dns", "kube-proxy", "provisioner"].find(
    (name) => isAddonEnabled(stored, name) !== isAddonEnabled(desired, name),
  );
  if (addon)
    throw new RefusedChange(
      `{addons.disable}: a kind cluster installs ${addon} only when it is created: remove or add its workload with kubectl`,
      "delete",
    );
  if (changed.length > 0) checkFiles(dir, stored, changed);
}
