// Device plugins, their checkpoint, and the PodResources API.
//
// @peers upstream
// @long
// @reads src/kubelet/plugins/
import { expect } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { DEVICES_FILE } from "../../../../src/kubelet/plugins/device-checkpoint.ts";
import { devicesDir } from "../../../../src/kubelet/plugins/devices.ts";
import {
  readUpstreamCheckpoint,
  writeUpstreamCheckpoint,
} from "../../../../src/kubelet/plugins/upstream-device-checkpoint.ts";
import { logger } from "../../../../src/platform/log.ts";
import { DEVICES_ANNOTATION } from "../../../../src/pod/labels.ts";
import { connect, createClient } from "../../../../src/rpc/client.ts";
import { PodResourcesLister } from "../../../../src/rpc/gen/kubelet/podresources_v1alpha1_pb.ts";
import { until } from "../../../../src/testing/until.ts";
import { resourceOf } from "../recording-drivers.ts";
import { testBoth } from "./both.ts";

const RESOURCE = resourceOf("p");
const containers = [{ name: "c", image: "app:1", resources: { limits: { [RESOURCE]: "1" } } }];

testBoth("a device stays taken after a restart from upstream's checkpoint", async (subject) => {
  const side = await subject.start();
  const untilAllocatable = (count: string) =>
    until(
      `${count} devices`,
      async () => (await subject.node()).status?.allocatable?.[RESOURCE] === count,
    );
  const cardOfNew = async (name: string): Promise<string | undefined> => {
    const { uid } = (await subject.run({ name }, { containers })).metadata;
    return side.runtime.containersOf(uid!)[0]!.config.annotations.cards;
  };
  // Upstream's directory does not depend on --root-dir.
  const dir = devicesDir(side.rootDir.replace(/^(\/proc\/\d+\/root).*/, "$1/var/lib/kubelet"));
  {
    await using _ = await side.drivers.serveDevices("p", 2);
    await untilAllocatable("2");
    expect(await cardOfNew("first")).toBe("card1");
  }
  await side.restart(async () => {
    // The file passes through our reader and writer, and is all that tells of the first pod.
    const checkpoint = readUpstreamCheckpoint(dir, logger("test"));
    expect(checkpoint.allocations).toMatchObject([{ resource: RESOURCE, ids: ["card1"] }]);
    writeUpstreamCheckpoint(dir, checkpoint, {
      healthyIds: () => ["card0", "card1"],
      nodesOf: () => [0, 10, 2],
    });
    rmSync(join(side.rootDir, DEVICES_FILE), { force: true });
    for (const { status } of side.runtime.containersOf(checkpoint.allocations[0]!.pod))
      delete status.annotations[DEVICES_ANNOTATION];
  });
  await using _ = await side.drivers.serveDevices("p", 3);
  await untilAllocatable("3");
  expect([await cardOfNew("second"), await cardOfNew("third")]).toEqual(["card2", "card0"]);
});

testBoth("two plugins' common mount is made once, and v1alpha1 lists both", async (subject) => {
  const { drivers, runtime, rootDir } = await subject.start();
  await using _p = await drivers.serveDevices("p", 1);
  await using _q = await drivers.serveDevices("q", 1);
  const limits = { [RESOURCE]: "1", [resourceOf("q")]: "1" };
  await until("the devices", async () => {
    const { allocatable } = (await subject.node()).status!;
    return Object.keys(limits).every((name) => allocatable?.[name] === "1");
  });
  const spec = { containers: [{ ...containers[0]!, resources: { limits } }] };
  const { uid } = (await subject.run({ name: "p" }, spec)).metadata;
  const { mounts, devices, CDIDevices } = runtime.containersOf(uid!)[0]!.config;
  const ofPlugins = mounts.filter(({ containerPath }) => containerPath === "/opt/driver");
  expect([ofPlugins.length, devices.length, CDIDevices.length]).toEqual([1, 1, 1]);
  const channel = connect({ unix: join(rootDir, "pod-resources/kubelet.sock") });
  const { podResources } = await createClient(PodResourcesLister, channel)
    .list({})
    .finally(() => channel.close());
  const listed = podResources[0]!.containers[0]!.devices.map(({ resourceName }) => resourceName);
  expect(listed.sort()).toEqual(Object.keys(limits));
});
