import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { forbidden } from "../../api/status.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { pods, replicaSets, resource } from "../../client/resources.ts";
import { CheckedManager } from "../../testing/checked-manager.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { until } from "../../testing/until.ts";

const labels = { app: "web" };
const template = (image: string): coreV1.PodTemplateSpec => ({
  metadata: { labels },
  spec: { containers: [{ name: "c", image }] },
});

test.each([
  ["resumes after scaling", "v1", 8],
  ["begins at one pod after the template has changed", "v2", 1],
])("slow start %s", async (_, image, firstBatch) => {
  const api = new MemoryApi();
  const log = { info() {}, warn() {}, error() {} };
  const manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    controllers: ["replicaset-controller"],
    log,
  });
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => manager.stop());
  await manager.start();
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
