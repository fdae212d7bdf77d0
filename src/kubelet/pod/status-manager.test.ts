import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { pods } from "../../client/resources.ts";
import { logger } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { CONFIG_SOURCE_ANNOTATION } from "../../pod/labels.ts";
import { startApiServer } from "../../testing/api-server.ts";
import { rounds, seeded } from "../../testing/seed.ts";
import { StatusManager } from "./status-manager.ts";

test("where an init container runs again in a new sandbox, the rest of the status is still written", async () => {
  await using s = await startApiServer({ disabledAdmission: ["ServiceAccount"] });
  const api = s.api.transport({ name: "admin", groups: ["system:masters"] });
  const at = { ...pods, namespace: "default" };
  const spec = {
    restartPolicy: "OnFailure" as const,
    initContainers: [{ name: "init", image: "i" }],
    containers: [{ name: "c", image: "i" }],
  };
  const pod = await api.create<core.Pod>(at, { metadata: { name: "p" }, spec });
  const manager = new StatusManager(api, logger("kubelet"), new SimulatedClock());
  const report = async (state: core.ContainerState, ready: string) => {
    const init = { name: "init", image: "i", imageID: "", ready: false, restartCount: 0, state };
    manager.set(pod, {
      ...pod.status,
      initContainerStatuses: [init],
      conditions: [{ type: "Ready", status: ready }],
    });
    await manager.waitForFlush(pod.metadata.uid!);
  };
  try {
    await report({ terminated: { exitCode: 0 } }, "True");
    await report({ running: {} }, "False");
    const { status } = await api.get<core.Pod>({ ...at, name: "p" });
    expect(status).toMatchObject({
      conditions: [{ status: "False" }],
      initContainerStatuses: [{ state: { terminated: { exitCode: 0 } } }],
    });
  } finally {
    await manager.stop();
  }
});

test.each(["pod", "mirror pod"])(
  "whenever the status of a %s is overwritten, it is restored",
  async (kind) => {
    await using s = await startApiServer({ disabledAdmission: ["ServiceAccount"] });
    const api = s.api.transport({ name: "admin", groups: ["system:masters"] });
    const at = { ...pods, namespace: "default", name: "p" };
    const stored = await api.create<core.Pod>(
      { ...pods, namespace: "default" },
      { metadata: { name: "p" }, spec: { containers: [{ name: "c", image: "i" }] } },
    );
    const annotations = { [CONFIG_SOURCE_ANNOTATION]: "file" };
    const pod =
      kind === "pod"
        ? stored
        : { ...stored, metadata: { ...stored.metadata, uid: "static", annotations } };
    const random = seeded();
    const watchEvents = [stored];
    const responses: (() => void)[] = [];
    let { resourceVersion } = stored.metadata;
    let lastWrite = Promise.resolve(stored);
    const write = (body: unknown): Promise<core.Pod> => {
      lastWrite = lastWrite.then(async () => {
        const written = await api.patch<core.Pod>(
          { ...at, subresource: "status" },
          "strategic",
          body,
        );
        if (written.metadata.resourceVersion !== resourceVersion) watchEvents.push(written);
        resourceVersion = written.metadata.resourceVersion;
        return written;
      });
      return lastWrite;
    };
    // A write is stored at once, but its response can arrive after later watch events.
    const patch = async (_: unknown, __: unknown, body: unknown): Promise<never> => {
      const written = write(body);
      await new Promise<void>((resolve) => responses.push(resolve));
      return written as Promise<never>;
    };
    const manager = new StatusManager({ ...api, patch }, logger("kubelet"), new SimulatedClock());
    const deliver = async (): Promise<void> => {
      const seen = random() < 0.6 ? watchEvents.shift() : void responses.shift()?.();
      if (seen && kind === "pod") manager.observeApiStatus(seen);
      else if (seen) manager.setMirrorPod(pod, seen);
      await nextTurn();
      await lastWrite;
    };
    const overwrites = [
      { conditions: [{ type: "Ready", status: "False" }] },
      { conditions: null },
      { phase: kind === "pod" ? "Pending" : "Failed" },
      { message: "wrong" },
    ];
    for (let round = 0; round < rounds(30); round++) {
      const status: core.PodStatus = {
        phase: "Running",
        message: `round ${round}`,
        conditions: [{ type: "Ready", status: "True" }],
      };
      manager.set(pod, status);
      for (let step = 0; step < 6; step++) {
        if (random() < 0.4)
          await write({ status: overwrites[Math.floor(random() * overwrites.length)] });
        await deliver();
      }
      while (watchEvents.length + responses.length > 0) await deliver();
      expect((await api.get<core.Pod>(at)).status).toMatchObject(status);
    }
    await manager.stop();
  },
);
