import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { forbidden } from "../../api/status.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { pods, replicaSets, resource } from "../../client/resources.ts";
import { CheckedManager } from "../../testing/checked-manager.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { until } from "../../testing/until.ts";
import { controllerReference } from "../framework/controller-ref-manager.ts";

const labels = { app: "web" };
const template = (image: string): coreV1.PodTemplateSpec => ({
  metadata: { labels },
  spec: { containers: [{ name: "c", image }] },
});

async function startController(api: MemoryApi): Promise<AsyncDisposable> {
  const manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    controllers: ["replicaset-controller"],
    log: { info() {}, warn() {}, error() {} },
  });
  await manager.start();
  return { [Symbol.asyncDispose]: () => manager.stop() };
}

// kubernetes#134654
test.each([{ name: "other" }, { kind: "StatefulSet" }])(
  "a pod with its owner's UID and %j is not a replica",
  async (wrong) => {
    const api = new MemoryApi();
    const set = await resource(api, replicaSets, "default").create({
      metadata: { name: "web" },
      spec: { replicas: 1, selector: { matchLabels: labels }, template: template("v1") },
    });
    const ownerReferences = [{ ...controllerReference(replicaSets, set), ...wrong }];
    const inNamespace = resource(api, pods, "default");
    await inNamespace.create({
      metadata: { name: "stray", labels, ownerReferences },
      spec: template("v1").spec!,
    });
    await using _manager = await startController(api);
    await until("a pod of its own", async () => (await inNamespace.list()).items.length === 2);
  },
);

test.each([
  ["resumes after scaling", "v1", 8],
  ["begins at one pod after the template has changed", "v2", 1],
])("slow start %s", async (_, image, firstBatch) => {
  const api = new MemoryApi();
  await using _manager = await startController(api);
  const sets = resource(api, replicaSets, "default");
  await sets.create({
    metadata: { name: "web" },
    spec: { replicas: 8, selector: { matchLabels: labels }, template: template("v1") },
  });
  await until("the first pods", async () => (await sets.get("web")).status?.replicas === 8);

  // The first batch fails, and the sync then reports that in the status.
  const writes: string[] = [];
  api.beforeWrite = (_verb, target) => {
    if (target.subresource === "status") writes.push("status");
    if (target.resource !== pods.resource) return;
    writes.push("pod");
    throw forbidden(pods, "web", "exceeded quota");
  };
  await sets.patch("web", "merge", { spec: { replicas: 100, template: template(image) } });
  await until("the status", () => writes.includes("status"));
  expect(writes.indexOf("status")).toBe(firstBatch);
});
