// @integration
import { expect, test } from "bun:test";
import { OffsetClock } from "../client/offset-clock.ts";
import { namespaces } from "../client/resources.ts";
import { MemoryStore } from "../store/memory.ts";
import { lacks } from "../testing/needs.ts";
import { eventually } from "../testing/until.ts";
import { openExternalAccess } from "./access.ts";
import { type ControlPlane, startControlPlane } from "./control-plane.ts";
import { specOf } from "./spec.ts";

/** Its timers fire, but no grace period ends. */
class FrozenClock extends OffsetClock {
  override elapsed(): number {
    return 0;
  }
}

async function start(stack: AsyncDisposableStack): Promise<ControlPlane> {
  return stack.adopt(
    await startControlPlane(specOf({}), new FrozenClock(), new MemoryStore()),
    (plane) => plane.stop(),
  );
}

const namespace = { apiVersion: "v1", kind: "Namespace", metadata: { name: "app" } };

test("a test does not wait for the grace period of a namespace's deletion", async () => {
  await using stack = new AsyncDisposableStack();
  const api = (await start(stack)).transport("admin", "system:masters");
  await api.create(namespaces, namespace);
  await api.delete({ ...namespaces, name: "app" });
  await eventually(async () =>
    expect((await api.list(namespaces, { fieldSelector: "metadata.name=app" })).items).toEqual([]),
  );
});

test.skipIf(lacks("kubectl"))(
  "kubectl delete -f finds the objects after their Namespace, and waits for no grace period",
  async () => {
    await using stack = new AsyncDisposableStack();
    const { path } = stack.adopt(await openExternalAccess(await start(stack)), (access) =>
      access.close(),
    );
    const configMaps = Array.from({ length: 12 }, (_, i) => ({
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: { name: `c${i}`, namespace: "app" },
    }));
    const stdin = Buffer.from(
      JSON.stringify({ apiVersion: "v1", kind: "List", items: [namespace, ...configMaps] }),
    );
    for (const command of [["create", "--validate=false"], ["delete"]]) {
      const kubectl = Bun.spawn(
        ["kubectl", "--kubeconfig", path, `--cache-dir=${path}.cache`, ...command, "-f", "-"],
        {
          stdin,
          stderr: "pipe",
        },
      );
      expect(await new Response(kubectl.stderr).text()).toBe("");
      expect(await kubectl.exited).toBe(0);
    }
  },
);
