// `kubun balancer`: one address for several apiservers of a cluster on this
// machine. `up --control-planes` runs it.
import { readFileSync } from "node:fs";
import { Balancer } from "../../cluster/control-plane/balancer.ts";
import {
  type BalancerFile,
  balancerFile,
  balancerRunDir,
} from "../../cluster/control-plane/balancer-process.ts";
import { processesOf } from "../../cluster/processes/process-group.ts";
import { componentStatuses, serveStatusSocket } from "../../cluster/processes/status-socket.ts";
import { isBusy } from "../../platform/process.ts";
import { directFetch } from "../../platform/runtime/direct-fetch.ts";
import { lowerOomScore, oomScores } from "../../platform/runtime/oom-score.ts";
import { tlsTrustOptions } from "../../platform/tls-trust.ts";
import { subprocessCommand } from "./subprocess.ts";

export default subprocessCommand({
  name: "balancer",
  summary:
    "Runs the load balancer of a high-availability control plane (used by up --control-planes)",
  index: [0, "index of the load balancer; always 0", [0, 0]],
  async start({ dir, cluster }) {
    lowerOomScore(oomScores.controlPlane);
    const { listen, otherHosts, backends } = JSON.parse(
      readFileSync(balancerFile(cluster), "utf8"),
    ) as BalancerFile;
    const readPki = (name: string): string => readFileSync(dir.file("pki", name), "utf8");
    const ca = readPki("ca.crt");
    const balancer = new Balancer({
      listen,
      otherHosts,
      backends,
      isBusy: ({ name }) =>
        processesOf(dir, "control-plane").some(
          ({ index, process }) => backends[index]?.name === name && isBusy(process),
        ),
      async probe({ host, port }, signal) {
        const get = (client: object = {}): Promise<Response> =>
          directFetch(`https://${host}:${port}/readyz`, {
            signal,
            tls: { ...tlsTrustOptions(ca), ...client },
          });
        let response = await get();
        // The API server has --anonymous-auth=false.
        if (response.status === 401) {
          await response.arrayBuffer();
          response = await get({
            cert: readPki("apiserver-kubelet-client.crt"),
            key: readPki("apiserver-kubelet-client.key"),
          });
        }
        if (!response.ok) throw new Error(`${response.status}: ${(await response.text()).trim()}`);
        await response.arrayBuffer();
      },
    });
    await balancer.start();
    const statusServer = serveStatusSocket(balancerRunDir(cluster), () =>
      componentStatuses([balancer], ""),
    );
    return {
      server: balancer.address,
      async stop() {
        statusServer.stop();
        await balancer.stop();
      },
    };
  },
});
