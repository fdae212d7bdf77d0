// The last step of `kind create cluster`.
import type * as core from "../../../api/gen/core/v1.ts";
import { isReady } from "../../../api/rules/conditions.ts";
import { HttpTransport } from "../../../client/http.ts";
import { parseKubeconfig } from "../../../client/kubeconfig.ts";
import { builtin } from "../../../client/resources.ts";
import { adminKubeconfig } from "../../../cluster/credentials/kubeconfig/admin.ts";
import type { KindCluster } from "../../../kind/clusters/clusters.ts";
import { isSystemNamespace } from "../../../kind/kubeadm/images.ts";
import { pollUntil } from "../../../platform/time/wait.ts";
import { log } from "./log.ts";

const POLL_INTERVAL = 100;

/** As in kind, a timeout is only a warning. */
export async function waitForSystemPods(
  { dir, cluster }: KindCluster,
  timeout: number,
): Promise<void> {
  // CoreDNS starts only once the user has installed a network.
  if (cluster.network?.name === "none") return;
  const config = await parseKubeconfig(
    await adminKubeconfig(dir, cluster),
    dir.file("admin.kubeconfig"),
  );
  const api = new HttpTransport(config);
  async function areReady(): Promise<boolean> {
    const { items } = await api.list(builtin("v1/Pod"));
    const pods = (items as core.Pod[]).filter(({ metadata }) =>
      isSystemNamespace(metadata.namespace),
    );
    return pods.length > 0 && pods.every(isReady);
  }
  try {
    if (!(await pollUntil(areReady, { interval: POLL_INTERVAL, timeout })))
      log("WARNING: Timed out waiting for the system pods to be Ready");
  } finally {
    api.close();
  }
}
