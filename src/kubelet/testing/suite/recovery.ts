// Tests of kubelet restarts and cleanup.

import { expect, test } from "bun:test";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DEFAULT_VERSION } from "../../../api/version.ts";
import { pods } from "../../../client/resources.ts";
import { cgroupDirs, createCgroup } from "../../../platform/linux/cgroup.ts";
import { mountsUnder } from "../../../platform/linux/mount.ts";
import { eventually, until } from "../../../testing/until.ts";
import { dial } from "../../cri/client.ts";
import { podCgroup, podsCgroup } from "../../model/cgroup-names.ts";
import { removeAllPods } from "../../remove-all.ts";
import { terminatePods } from "../../terminate-pods.ts";
import { container, IMAGE } from "../node.ts";
import { FOREVER, type KubeletFixture } from "./subject.ts";

export function recoveryTests(subject: () => KubeletFixture): void {
  test("adopts running containers after a restart", async () => {
    const { node } = subject();
    await node.run("adopted", FOREVER, {
      readinessProbe: { exec: { command: ["true"] }, periodSeconds: 1, timeoutSeconds: 20 },
    });
    const before = container(await node.waitForReady("adopted"));
    const unready: string[] = [];
    const writesBefore = node.api.writes.length;
    await node.restart();
    await until(
      "the pod is known again",
      async () => (await (await node.get("/pods")).json()).items.length > 0,
    );
    const after = container(await node.waitForReady("adopted"));
    for (const w of node.api.writes.slice(writesBefore)) {
      const status = (w.object as { status?: { conditions?: { type: string; status: string }[] } })
        .status;
      if (
        w.target.resource === "pods" &&
        w.target.name === "adopted" &&
        status?.conditions?.some((c) => c.type === "Ready" && c.status === "False")
      )
        unready.push(w.verb);
    }
    expect([after.containerID, after.restartCount]).toEqual([before.containerID, 0]);
    expect(unready).toEqual([]);
    await eventually(async () =>
      expect((await node.events("adopted")).filter((e) => e.startsWith("Started")).length).toBe(1),
    );
    await node.delete("adopted");
    await node.waitForDeletion("adopted");
  });

  test("replaces a sandbox that died, and starts its containers again", async () => {
    const { node, runtime } = subject();
    await node.run("phoenix", FOREVER);
    const before = await node.waitForReady("phoenix");
    const cri = await dial(runtime.socket);
    const { items } = await cri.runtime.listPodSandbox({
      filter: { labelSelector: { "io.kubernetes.pod.name": "phoenix" } },
    });
    await cri.runtime.stopPodSandbox({ podSandboxId: items[0]!.id });
    await cri.close();
    const after = await node.until(
      "phoenix",
      "runs again",
      (p) => container(p)?.ready && container(p).containerID !== container(before).containerID,
    );
    // There is one more restart if the container's exit was seen before the sandbox's.
    expect(container(after).restartCount).toBeGreaterThanOrEqual(1);
    await eventually(async () =>
      expect(await node.events("phoenix")).toContain(
        "SandboxChanged: Pod sandbox changed, it will be killed and re-created.",
      ),
    );
    await node.delete("phoenix");
  });

  test("removes an orphaned pod with its grace period", async () => {
    const { node, runtime } = subject();
    const saved = join(runtime.dir, "saved");
    mkdirSync(saved);
    const pod = await node.run(
      "orphan",
      "trap 'sleep 2.3; touch /saved/program; exit 0' TERM; echo up; while true; do sleep 0.05; done",
      {
        volumeMounts: [{ name: "saved", mountPath: "/saved" }],
        lifecycle: { preStop: { exec: { command: ["touch", "/saved/hook"] } } },
        resources: { requests: { cpu: "10m" } },
      },
      {
        volumes: [{ name: "saved", hostPath: { path: saved } }],
        terminationGracePeriodSeconds: 30,
      },
    );
    await node.waitForReady("orphan");
    await node.waitForUp("orphan");
    await node.kubelet.stop();
    await node.api.delete(
      { ...pods, namespace: "default", name: "orphan" },
      { gracePeriodSeconds: 0 },
    );
    await node.restart();
    await until(
      "the directory is gone",
      () => !existsSync(join(node.rootDir, "pods", pod.metadata.uid!)),
    );
    expect(readdirSync(saved).sort()).toEqual(["hook", "program"]);
    await eventually(() =>
      expect(
        readdirSync(join(node.rootDir, "logs")).filter((name) => name.includes("_orphan_")),
      ).toEqual([]),
    );
    await eventually(() =>
      expect(cgroupDirs(podCgroup(runtime, pod)).filter(existsSync)).toEqual([]),
    );
  });

  test("removes the logs and cgroup of a pod that never had a sandbox, but not another kubelet's logs", async () => {
    const { node, runtime } = subject();
    const [savedDir, logs, others] = [
      "pods/lost",
      "logs/default_early_lost",
      "logs/default_early_foreign",
    ].map((p) => join(node.rootDir, p));
    const cgroup = `${podsCgroup(runtime)}/podlost`;
    await node.kubelet.stop();
    for (const dir of [savedDir, logs, others]) mkdirSync(dir!, { recursive: true });
    createCgroup(cgroup);
    await node.restart();
    await until("the directory is gone", () => !existsSync(savedDir!));
    expect([logs!, others!, ...cgroupDirs(cgroup)].filter(existsSync)).toEqual([others!]);
  });

  test("stops all containers gracefully, without waiting for those that ignore the stop signal", async () => {
    const { node, runtime } = subject();
    const saved = join(runtime.dir, "ended");
    mkdirSync(saved);
    // The grace period is longer than the test may take.
    const volume = {
      volumes: [{ name: "saved", hostPath: { path: saved } }],
      terminationGracePeriodSeconds: 3600,
    };
    const mount = { volumeMounts: [{ name: "saved", mountPath: "/saved" }] };
    const saves = (name: string) =>
      `trap 'sleep 0.2; echo ${name} >> /saved/order; exit 0' TERM; echo up; while true; do sleep 0.05; done`;
    const preStop = { exec: { command: ["sh", "-c", "echo hook >> /saved/order"] } };
    const sidecar = {
      name: "side",
      image: IMAGE,
      command: ["sh", "-c", saves("side")],
      restartPolicy: "Always" as const,
      ...mount,
    };
    await node.run(
      "heeds",
      saves("main"),
      { ...mount, lifecycle: { preStop } },
      { ...volume, initContainers: [sidecar] },
    );
    await node.run("deaf", "", { command: ["sleep", "1000"] }, volume);
    await Promise.all(["heeds", "deaf"].map((n) => node.waitForReady(n)));
    await Promise.all(["side", "c"].map((name) => node.waitForUp("heeds", name)));
    await node.kubelet.stop();
    await terminatePods({
      kubernetesVersion: DEFAULT_VERSION,
      rootDir: node.rootDir,
      runtimeEndpoint: runtime.socket,
    });
    expect(readFileSync(join(saved, "order"), "utf8")).toBe("hook\nmain\nside\n");
    // The next kubelet restarts the pods.
    await node.restart();
    await node.until(
      "heeds",
      "runs again",
      (p) => container(p)?.restartCount === 1 && container(p).ready,
    );
    await Promise.all(
      ["heeds", "deaf"].map((n) =>
        node.api.delete({ ...pods, namespace: "default", name: n }, { gracePeriodSeconds: 1 }),
      ),
    );
    await Promise.all(["heeds", "deaf"].map((n) => node.waitForDeletion(n)));
  });

  test("runs a pod from a file, and shows it as a mirror that it replaces when someone deletes it", async () => {
    const { node } = subject();
    const manifests = node.manifests;
    const spec = {
      restartPolicy: "Always",
      terminationGracePeriodSeconds: 1,
      containers: [{ name: "c", image: "kubun.test/busybox:1", command: ["sh", "-c", FOREVER] }],
    };
    writeFileSync(
      join(manifests, "static.yaml"),
      JSON.stringify({ apiVersion: "v1", kind: "Pod", metadata: { name: "static" }, spec }),
    );
    const ready = () => node.waitForReady("static-n1");
    const mirror = await ready();
    expect(mirror.metadata.annotations).toHaveProperty(["kubernetes.io/config.mirror"]);
    await node.api.delete(
      { ...pods, namespace: "default", name: "static-n1" },
      { gracePeriodSeconds: 0 },
    );
    const again = await ready();
    expect(again.metadata.uid).not.toBe(mirror.metadata.uid);
    expect(container(again).containerID).toBe(container(mirror).containerID);
    rmSync(join(manifests, "static.yaml"));
    await node.waitForDeletion("static-n1");
  });

  test("starts a static pod again whose file came back while the pod was stopping", async () => {
    const { node } = subject();
    const file = join(node.manifests, "back.yaml");
    const spec = {
      terminationGracePeriodSeconds: 5,
      containers: [{ name: "c", image: IMAGE, command: ["sh", "-c", "trap '' TERM; sleep 9999"] }],
    };
    const manifest = JSON.stringify({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: "back" },
      spec,
    });
    writeFileSync(file, manifest);
    const first = container(await node.waitForReady("back-n1")).containerID;
    rmSync(file);
    await node.waitForDeletion("back-n1");
    writeFileSync(file, manifest);
    await eventually(async () =>
      expect(container(await node.waitForReady("back-n1")).containerID).not.toBe(first),
    );
    rmSync(file);
    await node.waitForDeletion("back-n1");
  });

  test("leaves no sandbox, mount or directory behind", async () => {
    const { node, runtime } = subject();
    await node.run(
      "left",
      FOREVER,
      { volumeMounts: [{ name: "m", mountPath: "/m" }] },
      { volumes: [{ name: "m", emptyDir: { medium: "Memory" } }] },
    );
    await node.waitForReady("left");
    await node.kubelet.stop();
    expect(mountsUnder(node.rootDir).length).toBeGreaterThan(0);
    await removeAllPods({ rootDir: node.rootDir, runtimeEndpoint: runtime.socket });
    await removeAllPods({ rootDir: node.rootDir, runtimeEndpoint: runtime.socket });
    const cri = await dial(runtime.socket);
    const { items } = await cri.runtime.listPodSandbox({});
    await cri.close();
    expect([items.length, mountsUnder(node.rootDir).length]).toEqual([0, 0]);
    expect(existsSync(node.rootDir)).toBe(false);
  });
}
