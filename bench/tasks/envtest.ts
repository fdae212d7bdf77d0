// Two of controller-runtime's own test suites, unchanged. Each starts etcd and
// kube-apiserver through envtest, runs its specs and stops them.
import { existsSync } from "node:fs";
import { basename, join } from "node:path";
import { mustRun } from "../../src/platform/process.ts";
import { root } from "../cluster.ts";
import { moduleDirectory } from "./go-modules.ts";
import { scratchDirectory, secondsOf, type Task } from "./task.ts";

/** The release for Kubernetes 1.35. */
const VERSION = "v0.23.3";
const built = join(root, `.cache/tools/controller-runtime-${VERSION}/`);
/** A short one, and one with hundreds of specs. */
const suites = ["pkg/controller/controllerutil", "pkg/client"];

const programOf = (suite: string) => join(built, `${basename(suite)}.test`);

export const envtest: Task = {
  name: "envtest",
  rounds: 3,
  async prepare(quick) {
    const source = await moduleDirectory(`sigs.k8s.io/controller-runtime@${VERSION}`);
    if (!suites.map(programOf).every(existsSync))
      await mustRun(["go", "test", "-c", "-vet=off", "-o", built, ...suites.map((suite) => `./${suite}`)], { cwd: source });
    return async (side, report) => {
      await using parts = new AsyncDisposableStack();
      const assets = scratchDirectory(parts);
      await side.writeAssets(assets);
      const env = { ...process.env, KUBEBUILDER_ASSETS: assets, KUBEBUILDER_CONTROLPLANE_START_TIMEOUT: "2m" };
      for (const suite of quick ? suites.slice(0, 1) : suites) {
        let output = "";
        const seconds = await secondsOf(async () => {
          output = await mustRun([programOf(suite), "-ginkgo.no-color", "-ginkgo.seed=1"], { cwd: join(source, suite), env });
        });
        report(seconds, `envtest suite ${suite}, ${/(\d+) Passed/.exec(output)![1]} specs`, "s", "5 times upstream's");
      }
    };
  },
};
