import { expect, test } from "bun:test";
import { logger } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { POD_UID_LABEL } from "../../pod/labels.ts";
import {
  ContainerEventResponseSchema,
  ContainerEventType,
  ContainerState,
  type ContainerStatus,
  PodSandboxState,
} from "../../rpc/gen/cri/runtime_pb.ts";
import { create } from "../../rpc/model/protobuf.ts";
import type { Cri } from "./client.ts";
import { Pleg } from "./pleg.ts";

const labels = { [POD_UID_LABEL]: "u1" };

/** A runtime that has empty lists and emits these events. */
function runtimeWithEvents(events: readonly object[]) {
  const calls: string[] = [];
  const lists =
    (name: string) =>
    async ({ filter }: { filter?: object }) => {
      if (filter) calls.push(name);
      return { items: [], containers: [] };
    };
  const runtime = {
    listPodSandbox: lists("sandboxes"),
    listContainers: lists("containers"),
    async *getContainerEvents(_: object, { signal }: { signal: AbortSignal }) {
      for (const event of events) yield create(ContainerEventResponseSchema, event as never);
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
    },
  };
  return { cri: { runtime } as unknown as Cri, calls };
}

async function follow(events: readonly object[]) {
  const { cri, calls } = runtimeWithEvents(events);
  const { promise: changed, resolve } = Promise.withResolvers<string>();
  const pleg = new Pleg({
    cri,
    log: logger("kubelet"),
    onPodChanged: resolve,
    onRuntimeError: () => {},
    clock: new SimulatedClock(),
  });
  await pleg.start();
  expect(await changed).toBe("u1");
  pleg.stop();
  return { pod: pleg.get("u1"), calls };
}

const podSandboxStatus = {
  id: "s1",
  metadata: { uid: "u1" },
  labels,
  state: PodSandboxState.SANDBOX_READY,
  network: { ip: "10.0.0.2" },
};
const running: Partial<ContainerStatus> = { id: "c1", state: ContainerState.CONTAINER_RUNNING };
const started = {
  containerId: "c1",
  containerEventType: ContainerEventType.CONTAINER_STARTED_EVENT,
  podSandboxStatus,
};

test("an event with the pod's state needs no CRI call", async () => {
  const { pod, calls } = await follow([{ ...started, containersStatuses: [running] }]);
  expect(pod.sandboxes).toMatchObject([{ id: "s1", ready: true, ips: ["10.0.0.2"] }]);
  expect(pod.containers).toMatchObject([{ id: "c1", sandboxId: "s1", state: "running" }]);
  expect(calls).toEqual([]);
});

test("the runtime is queried if an event lacks its container's status", async () => {
  const { calls } = await follow([{ ...started, containersStatuses: [] }]);
  expect(calls).toEqual(["sandboxes", "containers"]);
});
