// The process that gives the replicas of the API server one address.

import { readFileSync } from "node:fs";
import { HttpClient } from "../../../platform/http/client.ts";
import { isBusy } from "../../../platform/process.ts";
import { lowerOomScore, oomScores } from "../../../platform/runtime/oom-score.ts";
import { tlsTrustOptions } from "../../../platform/tls-trust.ts";
import { Balancer } from "../../control-plane/balancer.ts";
import {
  type BalancerFile,
  balancerFile,
  balancerRunDir,
} from "../../control-plane/balancer-process.ts";
import type { RunningSubprocess, SubprocessContext } from "../../processes/launch.ts";
import { processesOf } from "../../processes/process-group.ts";
import { componentStatuses } from "../../processes/status-socket.ts";

export default async function start(context: SubprocessContext): Promise<RunningSubprocess> {
  const { dir, cluster } = context;
  lowerOomScore(oomScores.controlPlane);
  const { listen, otherHosts, backends } = JSON.parse(
    readFileSync(balancerFile(cluster), "utf8"),
  ) as BalancerFile;
  const readPki = (name: string): string => readFileSync(dir.file("pki", name), "utf8");
  const ca = readPki("ca.crt");
  const http = new HttpClient();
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
        http.fetch(`https://${host}:${port}/readyz`, {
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
  return {
    server: balancer.address,
    runDir: balancerRunDir(cluster),
    statuses: () => componentStatuses([balancer], ""),
    stop: () => balancer.stop(),
  };
}
