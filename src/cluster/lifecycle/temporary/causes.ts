// Why the workloads of a temporary cluster do not serve, once its command has failed.

import { formatExplanations } from "../../../api/rules/explain/format.ts";
import { explainCluster } from "../../../client/explain.ts";
import { HttpTransport } from "../../../client/http.ts";
import { loadKubeconfig } from "../../../client/kubeconfig.ts";
import { servicesOf } from "../../../client/services.ts";
import { errorMessage } from "../../../platform/errors.ts";
import { withTimeout } from "../../../platform/time/wait.ts";

/** Milliseconds. A cluster that has stopped responding may be why the command failed. */
const TIMEOUT = 20_000;

async function explain(kubeconfig: string): Promise<string> {
  const config = await loadKubeconfig(kubeconfig);
  using services = servicesOf(config);
  // The failed test's injected faults would hit these requests too. A cluster that was not started
  // for testing rejects both calls.
  await services.faults.clear({}).catch(() => undefined);
  const time = await services.clock.now({}).catch(() => undefined);
  const now = time && Number(time.milliseconds);
  return formatExplanations(await explainCluster(new HttpTransport(config), { now }));
}

/** Returns lines for the user. It also removes the cluster's injected faults. */
export async function describeCauses(kubeconfig: string): Promise<string> {
  try {
    const timedOut = () => new Error(`no result after ${TIMEOUT / 1000} s`);
    const text = await withTimeout(explain(kubeconfig), TIMEOUT, timedOut);
    return text
      ? `the command failed, and these do not serve:\n${text}\n`
      : "the command failed, and no workload of the cluster shows a problem\n";
  } catch (error) {
    return `the command failed, and the cluster cannot be read: ${errorMessage(error)}\n`;
  }
}
