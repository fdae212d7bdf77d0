import { expect, test } from "bun:test";
import type * as rbac from "../../api/gen/rbac/v1.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { clusterRoles, resource } from "../../client/resources.ts";
import { CheckedManager } from "../../testing/checked-manager.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { untilTrue } from "../../testing/until.ts";

test("an aggregated role follows the roles that carry its label", async () => {
  const api = new MemoryApi();
  const manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    controllers: ["clusterrole-aggregation-controller"],
  });
  const roles = resource<rbac.ClusterRole>(api, clusterRoles);
  const rules = [{ verbs: ["get"], apiGroups: ["example.com"], resources: ["widgets"] }];
  const selected = async () => (await roles.get("whole")).rules ?? [];
  await roles.create({
    metadata: { name: "whole" },
    aggregationRule: { clusterRoleSelectors: [{ matchLabels: { part: "yes" } }] },
    rules: [],
  });
  await manager.start();
  try {
    const part = await roles.create({ metadata: { name: "part", labels: { part: "yes" } }, rules });
    await untilTrue(async () => (await selected()).length === 1);
    expect(await selected()).toEqual(rules);
    await roles.update({ ...part, metadata: { ...part.metadata, labels: {} } });
    await untilTrue(async () => (await selected()).length === 0);
  } finally {
    await manager.stop();
  }
});
