import { expect, mock, test } from "bun:test";
import { makePod, runtimePod, sandbox } from "../../pod/testing.ts";
import type { PodContext } from "./context.ts";
import { startContainer } from "./starter.ts";

test("an ephemeral container waits for a target that was never created", async () => {
  const container = { name: "debug", image: "img:1", targetContainerName: "a" };
  const ctx = { events: { event() {} } } as unknown as PodContext;
  const input = {
    pod: makePod({ ephemeralContainers: [container] }),
    container,
    rt: runtimePod([sandbox()], []),
  };
  await expect(
    startContainer(ctx, input as unknown as Parameters<typeof startContainer>[1]),
  ).rejects.toMatchObject({
    reason: "CreateContainerConfigError",
    message: "unable to find target container a",
  });
});

test("a container's devices are prepared before its environment", async () => {
  const container = { name: "a", image: "img:1" };
  const ctx = {
    events: { event() {} },
    // No directory can be created there.
    node: { podLogsDir: "/dev/null" },
    devices: { allocate: mock(async () => undefined) },
    allocatable: () => ({}),
    services: () => Promise.reject(new Error("no Services")),
  } as unknown as PodContext;
  const input = {
    pod: makePod({ containers: [container] }),
    container,
    sandbox: { ips: [] },
    rt: runtimePod([sandbox()], []),
  };
  await expect(
    startContainer(ctx, input as unknown as Parameters<typeof startContainer>[1]),
  ).rejects.toThrow("no Services");
  expect(ctx.devices.allocate).toHaveBeenCalledTimes(1);
});
