// The time to a pod's first HTTP response: start a cluster, import an image and create a
// Deployment.
import type * as core from "../../src/api/gen/core/v1.ts";
import { deployments, pods, resource } from "../../src/client/resources.ts";
import { IMAGE } from "../../src/kubelet/testing/node.ts";
import { until } from "../processes.ts";
import { connect, secondsOf, type Task } from "./task.ts";

const labels = { app: "web" };
const command = ["sh", "-c", "echo hello > /tmp/index.html; exec httpd -f -p 8080 -h /tmp"];
const containers: core.Container[] = [
  { name: "c", image: IMAGE, imagePullPolicy: "Never", command },
];
// containerd would not see the token's volume, as upstream's kubelet has a mount namespace of its
// own here.
const template = {
  metadata: { labels },
  spec: { automountServiceAccountToken: false, terminationGracePeriodSeconds: 0, containers },
};

async function responds(address: string): Promise<true | undefined> {
  const response = await fetch(`http://${address}:8080/`, {
    keepalive: false,
    signal: AbortSignal.timeout(500),
  });
  return (await response.text()) === "hello\n" || undefined;
}

export const firstAnswer: Task = {
  name: "first-answer",
  rounds: 3,
  prepare: async () => async (side, report) => {
    await using parts = new AsyncDisposableStack();
    const seconds = await secondsOf(async () => {
      const api = await connect(parts, (await side.withNode(parts)).kubeconfig);
      const spec = { selector: { matchLabels: labels }, template };
      await resource(api, deployments, "default").create({ metadata: { name: "web" }, spec });
      const podIP = async () =>
        (await resource(api, pods, "default").list()).items[0]?.status?.podIP;
      const address = await until("the pod has no address", 120, podIP, 20);
      // Refused until the server listens.
      await until(
        "the pod does not answer",
        120,
        () => responds(address).catch(() => undefined),
        5,
      );
    });
    report(seconds, "from nothing to the first HTTP answer of a pod", "s");
  },
};
