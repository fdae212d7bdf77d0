import { expect, test } from "bun:test";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { persistentVolumeClaims, pods, resource } from "../../client/resources.ts";
import { CheckedManager } from "../../testing/checked-manager.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { untilTrue } from "../../testing/until.ts";

test("a claim that is deleted stays until no pod uses it", async () => {
  const api = new MemoryApi();
  const manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    controllers: ["persistentvolumeclaim-protection-controller"],
  });
  const claims = resource(api, persistentVolumeClaims, "default");
  const all = resource(api, pods, "default");
  const claimExists = async () => (await claims.list()).items.length === 1;
  await claims.create({ metadata: { name: "data", namespace: "default" }, spec: {} });
  const volumes = [{ name: "v", persistentVolumeClaim: { claimName: "data" } }];
  await all.create({
    metadata: { name: "p", namespace: "default" },
    spec: { nodeName: "n", containers: [{ name: "c", image: "c" }], volumes },
  });
  await manager.start();
  try {
    await untilTrue(async () => (await claims.get("data")).metadata.finalizers?.length === 1);
    await claims.delete("data");
    expect(await claimExists()).toBe(true);
    await all.delete("p", { gracePeriodSeconds: 0 });
    await untilTrue(async () => !(await claimExists()));
  } finally {
    await manager.stop();
  }
});
