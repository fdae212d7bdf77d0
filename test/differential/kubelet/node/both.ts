// Runs one test on upstream's kubelet and on ours, so that upstream vouches for its expectations.
import { test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as core from "../../../../src/api/gen/core/v1.ts";
import { isReady } from "../../../../src/api/rules/conditions.ts";
import { parseKubernetesVersion } from "../../../../src/api/version.ts";
import { HttpTransport } from "../../../../src/client/http.ts";
import { loadKubeconfig } from "../../../../src/client/kubeconfig.ts";
import { nodes, pods, serviceAccounts } from "../../../../src/client/resources.ts";
import type { ApiTransport } from "../../../../src/client/transport.ts";
import { configureKubelet, kubeletFlags } from "../../../../src/components/kubelet/flags.ts";
import { expandConfig } from "../../../../src/components/model/arguments.ts";
import type { KubeletOptions } from "../../../../src/kubelet/options.ts";
import { removeCgroup } from "../../../../src/platform/linux/cgroup.ts";
import { startApiServer, type TestApiServer } from "../../../../src/testing/api-server.ts";
import { lacks } from "../../../../src/testing/needs.ts";
import { until } from "../../../../src/testing/until.ts";
import { upstreamProgram, versionsOf } from "../../setup.ts";
import { type Side, startOurs, startUpstream } from "../kubelets.ts";

/** What the two kubelets must be told in different ways. */
interface Extras {
  ours?: Partial<KubeletOptions>;
  upstream?: object;
}

export interface Subject {
  readonly isOurs: boolean;
  readonly api: ApiTransport;
  readonly server: TestApiServer;
  readonly dir: string;
  /** The name of the Node. */
  readonly name: string;
  /** Starts the kubelet with these fields of a KubeletConfiguration, and waits for its Node. */
  start(config?: object, extras?: Extras): Promise<Side>;
  node(): Promise<core.Node>;
  pod(name: string): Promise<core.Pod>;
  /** Creates a pod on the node, and waits until it runs. */
  run(metadata: object, spec?: Partial<core.PodSpec>): Promise<core.Pod>;
  /** The messages of the Events with this reason, each as "Kind: message". */
  events(reason: string): Promise<string[]>;
}

export const events = { group: "", version: "v1", resource: "events" };

export const podTarget = (name: string) => ({ ...pods, namespace: "default", name });

export const containers: core.Container[] = [{ name: "c", image: "app:1" }];

async function runOn(isOurs: boolean, body: (subject: Subject) => Promise<void>): Promise<void> {
  const name = isOurs ? "side-one" : "side-two";
  const kubernetesVersion = parseKubernetesVersion(versionsOf("kubelet").kubun);
  await using cleanUp = new AsyncDisposableStack();
  const dir = mkdtempSync(join(tmpdir(), "kubun-node-"));
  cleanUp.defer(() => rmSync(dir, { recursive: true, force: true }));
  cleanUp.defer(() => removeCgroup(`/${name}`));
  const server = cleanUp.use(await startApiServer({ kubernetesVersion }));
  const api = new HttpTransport(await loadKubeconfig(server.kubeconfig));
  await api.create({ ...serviceAccounts, namespace: "default" }, { metadata: { name: "default" } });
  const node = (): Promise<core.Node> => api.get({ ...nodes, name });
  const pod = (podName: string): Promise<core.Pod> => api.get(podTarget(podName));

  async function launch(config: object, extras: Extras): Promise<Side> {
    if (!isOurs) return startUpstream(dir, server.kubeconfig, { ...config, ...extras.upstream });
    const warn = (): void => {};
    const args = await expandConfig(kubeletFlags, [], config, warn);
    const { options } = await configureKubelet(args, { kubernetesVersion }, warn);
    return startOurs(dir, api, kubernetesVersion, { ...options, ...extras.ours });
  }

  await body({
    isOurs,
    api,
    server,
    dir,
    name,
    node,
    pod,
    async start(config = {}, extras = {}) {
      const periods = { nodeStatusUpdateFrequency: "1s", nodeStatusReportFrequency: "5m" };
      const side = cleanUp.use(await launch({ ...periods, ...config }, extras));
      await until("the node is ready", async () => isReady(await node()));
      return side;
    },
    async run(metadata, spec) {
      const created = await api.create<core.Pod>(
        { ...pods, namespace: "default" },
        {
          metadata,
          spec: { nodeName: name, automountServiceAccountToken: false, containers, ...spec },
        },
      );
      return until("the pod runs", async () => {
        const found = await pod(created.metadata.name!);
        return found.status?.phase === "Running" && found;
      });
    },
    async events(reason) {
      const { items } = await api.list<core.Event>(events, { fieldSelector: `reason=${reason}` });
      return items
        .map(({ involvedObject, message }) => `${involvedObject.kind}: ${message}`)
        .sort();
    },
  });
}

export function testBoth(title: string, body: (subject: Subject) => Promise<void>): void {
  test.skipIf(lacks("root", upstreamProgram("kubelet"))).each(["upstream", "kubun"])(
    `%s: ${title}`,
    (side) => runOn(side === "kubun", body),
    300_000,
  );
}
