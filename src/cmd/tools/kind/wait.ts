// The last step of `kind create cluster`.
import { isReady } from "../../../api/rules/conditions.ts";
import { HttpTransport } from "../../../client/http.ts";
import { InformerFactory } from "../../../client/informer.ts";
import { parseKubeconfig } from "../../../client/kubeconfig.ts";
import { pods } from "../../../client/resources.ts";
import { adminKubeconfig } from "../../../cluster/credentials/kubeconfig/admin.ts";
import type { KindCluster } from "../../../kind/clusters/clusters.ts";
import { isSystemNamespace } from "../../../kind/kubeadm/images.ts";
import { pollUntil } from "../../../platform/time/wait.ts";
import { log } from "./log.ts";

/** Milliseconds between two looks at the informer's cache. */
const POLL_INTERVAL = 5;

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
  const informers = new InformerFactory(api);
  const informer = informers.for(pods);
  informers.start();
  function areReady(): boolean {
    const system = informer.lister
      .list()
      .filter(({ metadata }) => isSystemNamespace(metadata.namespace));
    return system.length > 0 && system.every(isReady);
  }
  try {
    if (!(await pollUntil(areReady, { interval: POLL_INTERVAL, timeout })))
      log("WARNING: Timed out waiting for the system pods to be Ready");
  } finally {
    await informers.stop();
    api.close();
  }
}
