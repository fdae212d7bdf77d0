// The user's compiled Go test suites, unchanged. Each starts etcd and kube-apiserver through
// envtest, runs and stops them.
import { basename, delimiter, dirname, resolve } from "node:path";
import { mustRun } from "../../src/platform/process.ts";
import { scratchDirectory, secondsOf, type Task } from "./task.ts";

export const envtest: Task = {
  name: "envtest",
  rounds: 7,
  async prepare(quick) {
    const suites = process.env.KUBUN_ENVTEST_SUITES?.split(delimiter).filter(Boolean) ?? [];
    if (suites.length === 0)
      return void console.error(
        "without the task envtest: KUBUN_ENVTEST_SUITES lists no output of 'go test -c'",
      );
    return async (side, report) => {
      await using parts = new AsyncDisposableStack();
      const assets = scratchDirectory(parts);
      await side.writeAssets(assets);
      const env = {
        ...process.env,
        KUBEBUILDER_ASSETS: assets,
        KUBEBUILDER_CONTROLPLANE_START_TIMEOUT: "2m",
        USE_EXISTING_CLUSTER: "false",
      };
      for (const [i, suite] of (quick ? suites.slice(0, 1) : suites).entries()) {
        // Suites find their CRDs relative to their package's directory.
        const seconds = await secondsOf(() =>
          mustRun([resolve(suite)], { cwd: dirname(suite), env }),
        );
        report(seconds, `envtest suite ${i + 1}, ${basename(suite)}`, "s", "6 times upstream's");
      }
    };
  },
};
