// Decides whether a component without flags uses the local cluster. It does not if the original
// would find a cluster through its environment or its defaults.
import { homedir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { loadKubeconfig } from "../../client/kubeconfig.ts";
import { DEFAULT_ETCD_ENDPOINTS, etcdLeaseOptions } from "../../flannel/subnets/settings.ts";
import { hasLocalCluster, isLocalKubeconfig } from "../model/local-cluster.ts";
import { commandFor, type PartName, parts, say } from "./parts.ts";

/** Milliseconds. */
const INTERVAL = 250;

async function hasOtherKubeconfig(): Promise<boolean> {
  const { KUBECONFIG, KUBERNETES_SERVICE_HOST } = process.env;
  if (KUBECONFIG) return !isLocalKubeconfig();
  if (KUBERNETES_SERVICE_HOST) return true;
  if (hasLocalCluster()) return false;
  const file = join(homedir(), ".kube/config");
  // Deleting the last cluster leaves a file that names none.
  const config = await loadKubeconfig(file).catch(() => undefined);
  if (config)
    say(
      `Using the cluster at ${config.server}, from ${file}. For a local cluster, stop this and run ${commandFor("apiserver")} first.`,
    );
  return config !== undefined;
}

/** flanneld waits for its configuration in the machine's etcd, so either may come first. */
async function waitForFlannelSource(): Promise<"local" | "etcd"> {
  if (hasLocalCluster()) return "local";
  say(
    `Waiting for the API server (run ${commandFor("apiserver")}), or for a network configuration in etcd.`,
  );
  const { openStore } = await import("../../flannel/mod.ts");
  const store = openStore({ endpoints: DEFAULT_ETCD_ENDPOINTS });
  const key = Buffer.from(`${etcdLeaseOptions.prefix.fallback}/config`);
  try {
    while (!hasLocalCluster()) {
      // There may be no etcd yet.
      const found = await store.range(key).catch(() => undefined);
      if (found?.kvs.length) return "etcd";
      await delay(INTERVAL);
    }
    return "local";
  } finally {
    await store.close();
  }
}

export async function usesLocalCluster(name: PartName): Promise<boolean> {
  const { environment } = parts[name];
  const isConfigured = Object.entries(process.env).some(
    ([variable, value]) => value && environment?.test(variable),
  );
  if (isConfigured || process.env.KUBUN_ENVTEST) return false;
  if (name === "store" || name === "apiserver") return true;
  if (name !== "flannel") return !(await hasOtherKubeconfig());
  return process.getuid?.() === 0 && (await waitForFlannelSource()) === "local";
}
