// @integration
import { expect, test } from "bun:test";
import { namespaces } from "../../client/resources.ts";
import { newPki } from "../../library/control-plane.ts";
import { ComponentGroup } from "../../platform/component-group.ts";
import { MemoryStore } from "../../store/memory.ts";
import { eventually } from "../../testing/until.ts";
import { resolveSpec } from "../spec/resolve.ts";
import { controlPlane } from "./control-plane.ts";

test("in-process clients fail once their API server has stopped, and so do their health checks", async () => {
  await using undo = new AsyncDisposableStack();
  const store = undo.adopt(new MemoryStore(), (each) => each.stop());
  const group = undo.adopt(new ComponentGroup(), (each) => each.stop());
  const spec = resolveSpec(undefined, {}, { path: "", state: "stopped", nodeName: "n1" });
  const { api, transport } = await controlPlane(spec, newPki(), store.client(), {
    group,
    listen: [],
  });
  const client = transport("admin", "system:masters");
  const health = () => api.colocatedComponents.map((component) => component.notReady());
  expect(health()).toEqual([undefined, undefined]);

  await api.stop();
  await expect(client.create(namespaces, { metadata: { name: "late" } })).rejects.toThrow(
    "has stopped",
  );
  const failure = expect.stringContaining("the API server has stopped");
  await eventually(() => expect(health()).toEqual([failure, failure]));
});
