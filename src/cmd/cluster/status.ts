// `kubun status`: the health and addresses of a cluster's components and nodes.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { loadKubeconfig } from "../../client/kubeconfig.ts";
import { kubectlConfig } from "../../cluster/credentials/kubeconfig/user-config.ts";
import {
  checkDataDirFiles,
  checkRunningCluster,
  notResponding,
} from "../../cluster/health/examine.ts";
import { publishedRow } from "../../cluster/health/report.ts";
import { halfDeletedMessage } from "../../cluster/model/change.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { type DataDir, isRunning, mayRunPods } from "../../cluster/model/data-dir.ts";
import { nodeHomes } from "../../cluster/model/node-layout.ts";
import { type Problem, preventsStart, problem } from "../../cluster/model/problems.ts";
import { remedy, startRemedy } from "../../cluster/model/remedy.ts";
import { clusterTitle } from "../../cluster/model/title.ts";
import type { ClusterStatus } from "../../cluster/processes/status-socket.ts";
import { isRestarting, restartProblems } from "../../cluster/processes/supervisor.ts";
import { isProcessAlive } from "../../platform/process.ts";
import {
  clusterFlags,
  locateCluster,
  missingClusterMessage,
  runningAlternative,
} from "../model/find-cluster.ts";
import { command, text, UsageError } from "../model/flags.ts";
import { output } from "../model/shared-flags.ts";
import { renderApiStatus, renderProblems, renderStatus } from "./status/render.ts";
import type { ApiStatus } from "./status/through-api.ts";

const json = (value: object): string => `${JSON.stringify(value, null, 2)}\n`;

const stopProblems = ({ operation }: ClusterFile): Problem[] =>
  operation?.kind === "stop" && !isProcessAlive(operation.process)
    ? [problem("StopUnfinished", "")]
    : [];

/** For a cluster without a main process. */
async function containerProblems(dir: DataDir, cluster: ClusterFile): Promise<Problem[]> {
  if (!mayRunPods(cluster)) return [];
  const { hasPods } = await import("../../cluster/node/stop-pods.ts");
  return nodeHomes(dir, cluster).some(hasPods)
    ? [problem("ContainersLeft", String(cluster.pid))]
    : [];
}

export default command({
  name: "status",
  examples: [
    ["kubun status --name dev", "Show the cluster's health; the exit code is 1 if it is not ready"],
    ["kubun status -o json", "Print every component, node and problem as JSON"],
    ["kubun status --kubeconfig admin.kubeconfig", "Show what any cluster's API says about it"],
  ],
  flags: {
    ...clusterFlags,
    kubeconfig: text("FILE", "", "kubeconfig of any cluster, to judge it through its API alone"),
    output,
  },
  async run(values) {
    const printThroughApi = (status: ApiStatus): number => {
      process.stdout.write(values.output === "json" ? json(status) : renderApiStatus(status));
      return status.ready ? 0 : 1;
    };
    const isNamed = (values.name ?? values["data-dir"]) !== undefined;
    if (values.kubeconfig) {
      if (isNamed)
        throw new UsageError("--kubeconfig cannot be combined with --name or --data-dir");
      const { statusThroughApi } = await import("./status/through-api.ts");
      return printThroughApi(await statusThroughApi(await loadKubeconfig(values.kubeconfig)));
    }
    const located = await locateCluster(values, { allowsLocal: true });
    const { dir } = located;
    const cluster = located.orphan ? undefined : dir.read();
    const unavailable = (message: string, problems: readonly Problem[]): number => {
      if (values.output === "json")
        process.stdout.write(json({ ready: false, message, components: [], nodes: [], problems }));
      else process.stderr.write(`${message}\n${renderProblems(problems)}`);
      return 1;
    };
    if (!cluster) {
      const isChosen = isNamed || process.env.KUBUN_CLUSTER || located.orphan || located.missing;
      const config =
        !isChosen && process.env.KUBECONFIG
          ? await kubectlConfig().catch(() => undefined)
          : undefined;
      if (!config) return unavailable(missingClusterMessage(located), []);
      const { statusOfSeparateComponents } = await import("./status/through-api.ts");
      const status = await statusOfSeparateComponents(config);
      if (status) return printThroughApi(status);
      const hint = `The API server ${config.server} of $KUBECONFIG is down, or is not a separate component of kubun; --kubeconfig FILE checks it.`;
      return unavailable(`${missingClusterMessage(located)}\n${hint}`, []);
    }
    if (cluster.operation?.kind === "delete") return unavailable(halfDeletedMessage(dir), []);
    const print = (status: ClusterStatus): number => {
      process.stdout.write(
        values.output === "json"
          ? json({ name: cluster.name, ...status, components: status.components.map(publishedRow) })
          : renderStatus(status, cluster),
      );
      return status.ready ? 0 : 1;
    };
    if (cluster.hasSeparateComponents)
      return print(
        await (await import("../../cluster/local/status.ts")).localStatus({ dir, cluster }),
      );
    if (!isRunning(cluster) && isRestarting(cluster))
      return unavailable(`${clusterTitle(dir)} is not ready`, [
        problem("Restarting", String(cluster.pid)),
        ...restartProblems(cluster),
        ...checkDataDirFiles(dir, cluster),
      ]);
    if (!isRunning(cluster)) {
      const problems = [
        ...stopProblems(cluster),
        ...(await containerProblems(dir, cluster)),
        ...checkDataDirFiles(dir, cluster),
      ];
      const advice = problems.some(preventsStart) ? "" : `; ${startRemedy()} starts it`;
      const alternative = await runningAlternative(values, dir);
      if (alternative) process.stderr.write(`kubun: warning: ${alternative}\n`);
      return unavailable(`${clusterTitle(dir)} is not running${advice}`, problems);
    }
    if (cluster.path !== undefined && !existsSync(join(cluster.path, "cluster.json")))
      return unavailable(
        `${cluster.path} was moved while its cluster was running: run ${remedy("down")} and ${startRemedy()}`,
        [],
      );
    const status = await checkRunningCluster(dir, cluster);
    if (!status)
      return unavailable(`${clusterTitle(dir)} is not ready`, [
        notResponding(cluster),
        ...stopProblems(cluster),
        ...checkDataDirFiles(dir, cluster),
      ]);
    return print({ ...status, problems: [...stopProblems(cluster), ...status.problems] });
  },
});
