// @needs linux
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { withDefaults } from "../../api/options/settings.ts";
import { makePod } from "../../pod/testing.ts";
import { TopologyManager, type TopologyOptions } from "./manager.ts";
import { topologyOptions } from "./settings.ts";

const LAMP = "example.com/lamp";

test("devices with a topology are aligned, and those without it are used after them", () => {
  const rootDir = mkdtempSync(join(tmpdir(), "topology-"));
  try {
    const manager: TopologyManager = new TopologyManager({
      ...withDefaults(topologyOptions, {}),
      topologyManagerPolicy: "single-numa-node",
      rootDir,
      isActive: () => true,
      devices: (which: string) =>
        which === "some" ? { [LAMP]: { [manager.assignable.nodes[0]!]: 1 } } : {},
    } as unknown as TopologyOptions);
    const containers = [{ name: "c", image: "i", resources: { limits: { [LAMP]: "1" } } }];
    const nodes = ["a", "b"].map((uid) => {
      const pod = makePod({ containers }, { uid });
      expect(manager.admit(pod)).toBeUndefined();
      return manager.deviceNodes(pod, "c");
    });
    expect(nodes).toEqual([[manager.assignable.nodes[0]!], []]);
  } finally {
    rmSync(rootDir, { recursive: true, force: true });
  }
});
