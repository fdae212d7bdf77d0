// Tests the driver in examples/devices with the kubelet's DRA client and a real API server.
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { nodes, resource, resourceClaims, resourceSlices } from "../client/resources.ts";
import { DeviceDrivers } from "../kubelet/claims/drivers.ts";
import { PluginRegistry } from "../kubelet/plugins/registry.ts";
import { logger } from "../platform/log.ts";
import { realClock } from "../platform/time/clock.ts";
import { startApiServer } from "./api-server.ts";
import { lacks } from "./needs.ts";

const DRIVER = "files.example.com";

test.skipIf(lacks("root"))(
  "the example driver publishes files as devices, and prepares those allocated to a claim",
  async () => {
    await using server = await startApiServer();
    const api = server.api.transport({ name: "admin", groups: ["system:masters"] });
    await api.create(nodes, { metadata: { name: "n" }, spec: {} });
    const log = logger("device-example");
    const rootDir = mkdtempSync(join(tmpdir(), "kubun-devices-"));
    const drivers = new DeviceDrivers({ transport: api, nodeName: "n", log, clock: realClock });
    const registry = new PluginRegistry({
      rootDir,
      handlers: { DRAPlugin: drivers },
      log,
      clock: realClock,
    });
    await registry.start();
    const driver = Bun.spawn(
      [
        process.execPath,
        join(import.meta.dirname, "../../examples/devices/driver.ts"),
        "/dev/null",
      ],
      {
        env: { ...process.env, KUBECONFIG: server.kubeconfig, KUBELET_DIR: rootDir },
        stdout: "pipe",
        stderr: "inherit",
      },
    );
    try {
      // The driver prints this line after publishing.
      const { value } = await driver.stdout.getReader().read();
      expect(new TextDecoder().decode(value)).toBe("n has 8 devices\n");
      const [slice] = (await resource(api, resourceSlices).list()).items;
      expect(slice!.spec.devices![0]).toEqual({
        name: "null-0",
        attributes: { path: { string: "/dev/null" } },
      });
      const claims = resource(api, resourceClaims, "default");
      const requests = [{ name: "file", exactly: { deviceClassName: "file" } }];
      const claim = await claims.create({
        metadata: { name: "c" },
        spec: { devices: { requests } },
      });
      const allocation = {
        devices: { results: [{ request: "file", driver: DRIVER, pool: "n", device: "null-3" }] },
      };
      const { metadata } = await claims.updateStatus({ ...claim, status: { allocation } });
      const request = { claims: [{ uid: metadata.uid!, namespace: "default", name: "c" }] };
      const { claims: prepared } = await drivers.get(DRIVER).nodePrepareResources(request);
      expect(prepared[metadata.uid!]?.devices[0]?.cdiDeviceIds).toEqual([`${DRIVER}/file=null-3`]);
    } finally {
      driver.kill();
      await driver.exited;
      registry.stop();
      drivers.stop();
      rmSync(rootDir, { recursive: true });
    }
  },
);
