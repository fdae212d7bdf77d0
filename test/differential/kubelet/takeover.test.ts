// Replaces upstream's kubelet with ours, on a containerd whose pods keep running meanwhile.
//
// @peers upstream
// @long
// @reads src/kubelet/ src/pod/
import { expect, test } from "bun:test";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type * as core from "../../../src/api/gen/core/v1.ts";
import { parseKubernetesVersion } from "../../../src/api/version.ts";
import { HttpTransport } from "../../../src/client/http.ts";
import { loadKubeconfig } from "../../../src/client/kubeconfig.ts";
import { pods, serviceAccounts } from "../../../src/client/resources.ts";
import { dial } from "../../../src/kubelet/cri/client.ts";
import { Kubelet } from "../../../src/kubelet/kubelet.ts";
import { removeAllPods, terminatePods } from "../../../src/kubelet/mod.ts";
import { startContainerd } from "../../../src/kubelet/testing/containerd.ts";
import { IMAGE } from "../../../src/kubelet/testing/node.ts";
import { removeCgroup } from "../../../src/platform/linux/cgroup.ts";
import { startApiServer } from "../../../src/testing/api-server.ts";
import { containerdContainers, lacks } from "../../../src/testing/needs.ts";
import { eventually, until } from "../../../src/testing/until.ts";
import { upstreamProgram, versionsOf } from "../setup.ts";
import { NODE_IP, startUpstream } from "./kubelets.ts";

const NODE = "side-two";
const NAMES = ["static", "kept", "deleted", "fixed"];

/** A pod that records its start, and its stop, which takes a second, in a file of the host. */
function recordingPod(name: string, dir: string): core.Pod {
  const record = (word: string): string => `echo ${word} >>/records/${name}`;
  const script = `trap 'sleep 1; ${record("stop")}; exit' TERM; ${record("start")}; while :; do sleep 0.1; done`;
  const volumeMounts = [{ name: "records", mountPath: "/records" }];
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name },
    spec: {
      nodeName: NODE,
      hostNetwork: true,
      automountServiceAccountToken: false,
      containers: [{ name: "c", image: IMAGE, command: ["sh", "-c", script], volumeMounts }],
      volumes: [{ name: "records", hostPath: { path: dir } }],
    },
  };
}

test.skipIf(lacks(...containerdContainers, upstreamProgram("kubelet"))).each(["start", "cleanup"])(
  "a %s takes over the pods of upstream's kubelet",
  async (action) => {
    const kubernetesVersion = parseKubernetesVersion(versionsOf("kubelet").kubun);
    await using cleanUp = new AsyncDisposableStack();
    cleanUp.defer(() => removeCgroup(`/${NODE}`));
    const { dir, socket } = cleanUp.use(await startContainerd({ hostPorts: false }));
    const cri = cleanUp.adopt(await dial(socket), (client) => client.close());
    const sandboxes = async () => (await cri.runtime.listPodSandbox({})).items;
    cleanUp.defer(async () => {
      for (const { id } of await sandboxes())
        await cri.runtime.removePodSandbox({ podSandboxId: id });
    });
    const server = cleanUp.use(await startApiServer({ kubernetesVersion }));
    const api = new HttpTransport(await loadKubeconfig(server.kubeconfig));
    const namespace = "default";
    await api.create({ ...serviceAccounts, namespace }, { metadata: { name: "default" } });
    const records = join(dir, "records");
    const staticPodPath = join(dir, "manifests");
    for (const path of [records, staticPodPath]) mkdirSync(path);
    const recorded = (): string[] =>
      NAMES.map((name) => readFileSync(join(records, name), "utf8").trim().replaceAll("\n", " "));
    writeFileSync(join(staticPodPath, "a.json"), JSON.stringify(recordingPod("static", records)));
    const fixed = { ...recordingPod("fixed", records), metadata: { name: "fixed", uid: "fixed" } };
    writeFileSync(join(staticPodPath, "b.json"), JSON.stringify(fixed));
    for (const name of ["kept", "deleted"])
      await api.create({ ...pods, namespace }, recordingPod(name, records));
    const settings = { containerRuntimeEndpoint: `unix://${socket}`, staticPodPath };
    {
      await using theirs = await startUpstream(dir, server.kubeconfig, settings);
      await until("the pods run", () => NAMES.every((name) => existsSync(join(records, name))), {
        details: () => theirs.log().slice(-4000),
      });
    }
    await api.delete({ ...pods, namespace, name: "deleted" }, { gracePeriodSeconds: 0 });
    const rootDir = join(dir, NODE, "root");

    if (action === "cleanup") {
      const stranger = { rootDir: join(dir, "other"), runtimeEndpoint: socket, kubernetesVersion };
      await terminatePods(stranger);
      await removeAllPods(stranger);
      expect(recorded()).toEqual(NAMES.map(() => "start"));
      expect(await sandboxes()).toHaveLength(4);
      await terminatePods({ ...stranger, rootDir });
      await removeAllPods({ ...stranger, rootDir });
      expect(recorded()).toEqual(NAMES.map(() => "start stop"));
      expect(await sandboxes()).toEqual([]);
      return;
    }
    const kubelet = new Kubelet({
      ...settings,
      transport: api,
      kubernetesVersion,
      rootDir,
      nodeName: NODE,
      nodeIP: NODE_IP,
      cgroupRoot: `/${NODE}`,
      podLogsDir: join(dir, NODE, "logs"),
      evictionHard: { "memory.available": "1Mi" },
      imageGCHighThresholdPercent: 100,
    });
    cleanUp.defer(() => kubelet.stop());
    await kubelet.start();
    await eventually(() =>
      expect(recorded()).toEqual(["start stop start", "start", "start stop", "start"]),
    );
    await eventually(async () => expect(await sandboxes()).toHaveLength(3));
    await eventually(async () => {
      const mirror = await api.get<core.Pod>({ ...pods, namespace, name: `static-${NODE}` });
      const { uid } = kubelet.activePods.find(
        (pod) => pod.metadata.name === `static-${NODE}`,
      )!.metadata;
      expect(mirror.metadata.annotations?.["kubernetes.io/config.mirror"]).toBe(uid!);
      expect(mirror.status?.phase).toBe("Running");
    });
  },
  300_000,
);
