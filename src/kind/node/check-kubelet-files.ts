// Checks the kubelet's files that the user has edited on the nodes of a kind cluster.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { UsageError } from "../../api/options/usage-error.ts";
import { checkKubeletArguments } from "../../cluster/facts/kubelet-settings.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import type { DataDir } from "../../cluster/model/data-dir.ts";
import { type NodeHome, nodeHomes, nodeName } from "../../cluster/model/node-layout.ts";
import { remedy } from "../../cluster/model/remedy.ts";
import { kubeletDir } from "../../cluster/node/paths.ts";
import { readText } from "../../platform/files.ts";
import { flagOf } from "../kubeadm/command-line.ts";
import { editedFiles } from "../kubeadm/generated-files.ts";
import { EXTRA_ARGS_FILE } from "../kubeadm/node.ts";
import {
  CONFIG_FILE,
  describeFileError,
  expandFlags,
  flagsInFiles,
  NODE_KUBELET_DIR,
  takeNodeFlags,
} from "./kubelet-arguments.ts";

/** Where the disk may have the node's /etc, the uppermost layer first. */
const ETC_LAYERS = ["overlays/etc/upper", "root/etc"];

function extraArgsOf({ runtimeDir }: NodeHome): string | undefined {
  const inEtc = EXTRA_ARGS_FILE.slice("/etc/".length);
  const file = ETC_LAYERS.map((layer) => join(runtimeDir, layer, inEtc)).find(existsSync);
  return file && readText(file);
}

async function checkFiles(home: NodeHome, cluster: ClusterFile): Promise<void> {
  const rootDir = kubeletDir(home);
  const extraArgs = extraArgsOf(home);
  // Unedited files are generated again, from settings that have their own check.
  const isEdited = editedFiles("", rootDir).some((file) => file.startsWith(rootDir));
  if (!isEdited && !extraArgs) return;
  const flags = flagsInFiles(rootDir, extraArgs);
  // Only the node can read the files that these name.
  if (flags.some((flag) => /^config(-dir)?$/.test(flagOf(flag)))) return;
  const config = join(rootDir, CONFIG_FILE);
  // A deleted or empty file is generated again too.
  if (readText(config)) flags.unshift(`config=${config}`);
  const args = await expandFlags(flags, () => {});
  takeNodeFlags(args);
  await checkKubeletArguments([{ kubeletArgs: args.rest }], cluster);
}

/** What is wrong with the files of each node, and its remedy. */
export async function kubeletFileProblems(dir: DataDir, cluster: ClusterFile): Promise<string[]> {
  const problems: string[] = [];
  for (const home of nodeHomes(dir, cluster))
    await checkFiles(home, cluster).catch((error: unknown) => {
      if (!(error instanceof UsageError)) throw error;
      const shell = remedy(["hosts", "exec", nodeName(cluster, home.index), "--", "sh"]);
      const problem = describeFileError(error, kubeletDir(home), NODE_KUBELET_DIR);
      problems.push(`${problem}: correct it in ${shell}`);
    });
  return problems;
}
