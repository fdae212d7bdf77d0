// `helm install --wait` of the chart in chart/, on simulated nodes.
import { join } from "node:path";
import { mustRun } from "../../src/platform/process.ts";
import { helm } from "../../test/e2e/support/tools.ts";
import { connect, measure, scratchDirectory, type Task, TIMEOUT } from "./task.ts";

export const chart: Task = {
  name: "chart",
  rounds: 3,
  async prepare(quick) {
    const services = quick ? 5 : 50;
    const install = [
      helm(),
      "install",
      "shop",
      join(import.meta.dirname, "chart"),
      `--set=services=${services}`,
      "--wait",
    ];
    // Helm's own rate limit would hide both servers.
    const flags = [`--timeout=${TIMEOUT}s`, "--qps=100000", "--burst-limit=100000"];
    return async (side, report) => {
      await using parts = new AsyncDisposableStack();
      const cluster = await side.simulated(parts, 10);
      await connect(parts, cluster.kubeconfig);
      const env = { ...process.env, KUBECONFIG: cluster.kubeconfig, HOME: scratchDirectory(parts) };
      await measure(cluster, report, `helm install --wait of ${services} services`, () =>
        mustRun([...install, ...flags], { env }),
      );
    };
  },
};
