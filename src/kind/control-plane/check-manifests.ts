// Checks the static pod manifests of a kind cluster from outside its node, which need not run.
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { gatesOf } from "../../api/features/gates.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import type { DataDir } from "../../cluster/model/data-dir.ts";
import { nodeHome } from "../../cluster/model/node-layout.ts";
import { remedy, remedyLine } from "../../cluster/model/remedy.ts";
import { API_SERVER_PORT } from "../../cluster/steps/isolated.ts";
import { withoutFieldInErrors } from "../../components/model/arguments.ts";
import { clusterFeatures } from "../../components/model/features.ts";
import { staticPodsIn } from "../../kubelet/config/static-pod.ts";
import { readText } from "../../platform/files.ts";
import { flagOf } from "../kubeadm/command-line.ts";
import { isEditedText } from "../kubeadm/generated-files.ts";
import { builtInComponentOf, type ControlPlaneComponent } from "../kubeadm/images.ts";
import { type ControlPlaneHost, controlPlaneHost, manifestFile } from "../kubeadm/node.ts";
import { ManifestArguments } from "./manifest-arguments.ts";
import { checkEtcdArguments } from "./manifest-etcd.ts";
import { checkManifestFlags } from "./manifest-flags.ts";

const components: readonly ControlPlaneComponent[] = [
  "etcd",
  "kube-apiserver",
  "kube-controller-manager",
  "kube-scheduler",
];

/** Where the disk may have the node's /etc/kubernetes, the uppermost layer first. */
const LAYERS = ["overlays/kubernetes", "overlays/etc/upper/kubernetes", "root/etc/kubernetes"];

/** Returns what is wrong with the manifest, and its remedy. */
async function problemOf(
  component: ControlPlaneComponent,
  text: string,
  host: ControlPlaneHost,
  dir: DataDir,
): Promise<string | undefined> {
  const file = manifestFile(component);
  const inNode = ["hosts", "exec", host.name, "--"];
  let added: string[] = [];
  try {
    const gates = gatesOf(clusterFeatures(host.cluster));
    const [{ pod } = {}] = staticPodsIn(text, host.name, file, gates);
    const container = pod?.spec.containers.find(
      (each) => builtInComponentOf(pod, each) === component,
    );
    if (!pod || !container) return undefined;
    const args = new ManifestArguments({ component, pod, container }, host);
    added = args.rest.filter((each) => !args.isUsual(each)).map(flagOf);
    if (component === "etcd") checkEtcdArguments(args);
    else await checkManifestFlags({ name: component, args, host, dir });
    return undefined;
  } catch (error) {
    const message = withoutFieldInErrors(error as Error);
    const named = new Set(message.match(/(?<=--)[\w-]+/g));
    const scripts = added
      .filter((flag) => named.has(flag))
      .flatMap((flag) => ["-e", `/- --${flag}\\(=\\|$\\)/d`]);
    return scripts.length > 0
      ? `${file}: ${message}. To remove that, run:\n  ${remedyLine([...inNode, "sed", "-i", ...scripts, file])}`
      : `${file}: ${message}: correct it in ${remedy([...inNode, "sh"])}`;
  }
}

/** One for each manifest with which a built-in component would not start. */
export async function staticPodProblems(dir: DataDir, cluster: ClusterFile): Promise<string[]> {
  const { runtimeDir } = nodeHome(dir, cluster, 0);
  const manifests = LAYERS.map((layer) => join(runtimeDir, layer, "manifests")).find(existsSync);
  if (!manifests) return [];
  const host = controlPlaneHost(cluster, cluster.firstNodeIp ? API_SERVER_PORT : cluster.port!);
  const problems: string[] = [];
  for (const component of components) {
    // An empty file is generated again.
    const text = readText(join(manifests, `${component}.yaml`));
    if (!text) continue;
    // So is an unedited one, from settings that have their own check. etcd's flags are not among them.
    if (component !== "etcd" && !isEditedText(dirname(manifests), manifestFile(component), text))
      continue;
    const problem = await problemOf(component, text, host, dir);
    if (problem) problems.push(problem);
  }
  return problems;
}
