// The kubeconfig files that kubectl uses for the person who runs this command, also through sudo.
import { existsSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import type { RestConfig } from "../../../client/http.ts";
import {
  defaultConfig,
  type Kubeconfig,
  parseKubeconfig,
  readKubeconfig,
} from "../../../client/kubeconfig.ts";
import { readTextFile } from "../../../platform/text-file.ts";
import { invokingHome } from "../../model/owner.ts";

export interface CurrentContext {
  name: string;
  /** The name of its cluster entry. */
  cluster: string;
  server: string;
  /** The CA in base64, if the entry embeds it. */
  ca?: string | undefined;
}

/**
 * Returns the user's kubeconfig paths, in kubectl's order of precedence. Devices such as /dev/null
 * are left out.
 */
export function userKubeconfigs(paths = process.env.KUBECONFIG ?? ""): string[] {
  const listed = paths.split(":").filter((file) => file !== "");
  const files =
    listed.length > 0
      ? listed.map((file) => resolve(file))
      : [join(invokingHome(), ".kube/config")];
  return files.filter((file) => !existsSync(file) || statSync(file).isFile());
}

/** Where kubectl would add an entry: the first file that exists, or else the last. */
export function kubeconfigToExtend(paths?: string): string | undefined {
  const files = userKubeconfigs(paths);
  return files.find((file) => existsSync(file)) ?? files.at(-1);
}

async function tryRead(file: string): Promise<Kubeconfig[]> {
  try {
    return [await readKubeconfig(readTextFile(file), file)];
  } catch {
    // A missing, empty or invalid file selects no context. kubectl reports the error.
    return [];
  }
}

/** Merged as kubectl does: the first file that has a value decides. */
async function merged(files: readonly string[]): Promise<Kubeconfig> {
  const configs = (await Promise.all(files.map(tryRead))).flat();
  return {
    "current-context": configs.find((config) => config["current-context"])?.["current-context"],
    contexts: configs.flatMap((config) => config.contexts ?? []),
    clusters: configs.flatMap((config) => config.clusters ?? []),
    users: configs.flatMap((config) => config.users ?? []),
  };
}

export async function currentContext(
  files: readonly string[] = userKubeconfigs(),
): Promise<CurrentContext | undefined> {
  const { "current-context": name, contexts, clusters } = await merged(files);
  const cluster = contexts?.find((c) => c.name === name)?.context?.cluster;
  const { server, "certificate-authority-data": ca } =
    clusters?.find((c) => c.name === cluster)?.cluster ?? {};
  return name && cluster && server ? { name, cluster, server, ca } : undefined;
}

/**
 * What kubectl would use: the cluster, user and namespace of its current context, or a pod's
 * service account.
 */
export async function kubectlConfig(): Promise<RestConfig> {
  const files = userKubeconfigs().filter((file) => existsSync(file));
  const config = await merged(files);
  return config["current-context"]
    ? parseKubeconfig(JSON.stringify(config), files[0]!)
    : defaultConfig();
}
