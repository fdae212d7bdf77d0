import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { pods } from "../../client/resources.ts";
import { logger } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { startApiServer } from "../../testing/api-server.ts";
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
