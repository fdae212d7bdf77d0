import { expect, test } from "bun:test";
import { Scheduler } from "kubun/scheduler";
import type * as core from "../api/gen/core/v1.ts";
import { nodes, pods } from "../client/resources.ts";
import { eventually } from "../testing/until.ts";
import { BindingApi, node, pod } from "./testing.ts";

test("a Scheduler that is given only its transport binds a pod", async () => {
  const transport = new BindingApi();
  const target = { ...pods, namespace: "default" };
  await transport.create(nodes, node("a"));
  await transport.create(target, pod("web"));
  const scheduler = new Scheduler({ transport });
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => scheduler.stop());
  await scheduler.start();
  await eventually(async () => {
    const { spec } = await transport.get<core.Pod>({ ...target, name: "web" });
    expect(spec.nodeName).toBe("a");
  });
});
