// Plugins in pods, which know the kubelet's directory as /var/lib/kubelet.
import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { nodes, resource } from "../../client/resources.ts";
import { logger } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { TestCsiDriver } from "../../testing/csi-driver.ts";
import { NodePaths } from "../model/node-paths.ts";
import { KubeletTestApi } from "../testing/api.ts";
import { CsiDrivers } from "./csi-drivers.ts";
import { PluginRegistry } from "./registry.ts";

test("a CSI driver is given paths below the directory that it registered with, however long the actual one is", async () => {
  await using stack = new AsyncDisposableStack();
  const dir = mkdtempSync(join(tmpdir(), "kubun-paths-"));
  stack.defer(() => rmSync(dir, { recursive: true }));
  // Longer than the 107 bytes of a socket's address. The link stands for the mount in a pod.
  const [rootDir, inPod] = [join(dir, "long".repeat(30)), join(dir, "pod")];
  mkdirSync(rootDir);
  symlinkSync(rootDir, inPod);
  const api = new KubeletTestApi();
  await resource(api, nodes).create({ metadata: { name: "n1" }, spec: {} });
  const drivers = new CsiDrivers(api, "n1");
  stack.defer(() => drivers.close());
  const paths = new NodePaths([{ wellKnownPath: "/var/lib/kubelet", perNodePath: rootDir }]);
  const registry = new PluginRegistry({
    rootDir,
    paths,
    handlers: { CSIPlugin: drivers },
    log: logger("test"),
    clock: new SimulatedClock(),
  });
  stack.defer(() => registry.stop());
  await registry.start();

  for (const [name, known] of Object.entries({
    "usual.test": "/var/lib/kubelet",
    "actual.test": rootDir,
  })) {
    const driver = stack.use(await TestCsiDriver.start(join(inPod, "plugins", name), name));
    expect(
      await driver.register(join(inPod, "plugins_registry"), `${known}/plugins/${name}/csi.sock`),
    ).toBe("");
    expect(drivers.get(name).pathFor(`${rootDir}/pods/u1`)).toBe(`${known}/pods/u1`);
  }
});
