// Runs against the in-memory API. The test acts as the scheduler, the external attacher and the
// kubelet.
import { afterEach, expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import {
  csiDrivers,
  nodes,
  persistentVolumeClaims,
  persistentVolumes,
  pods,
  resource,
  volumeAttachments,
} from "../../client/resources.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { CheckedManager } from "../../testing/checked-manager.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { eventually, until } from "../../testing/until.ts";
import { attachmentName } from "./core.ts";

const running: CheckedManager[] = [];
afterEach(async () => {
  for (const m of running.splice(0)) await m.stop();
});

const csi = { driver: "disk.example.com", volumeHandle: "v1" };
const IN_USE = "kubernetes.io/csi/disk.example.com^v1";

async function cluster(attachRequired = true) {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  await resource(api, csiDrivers).create({
    metadata: { name: csi.driver },
    spec: { attachRequired },
  });
  const claimRef = { namespace: "n", name: "data" };
  await resource(api, persistentVolumes).create({
    metadata: { name: "pv" },
    spec: { csi, accessModes: ["ReadWriteOnce"], claimRef },
  });
  await resource(api, persistentVolumeClaims, "n").create({
    metadata: { name: "data" },
    spec: { volumeName: "pv" },
  });
  for (const name of ["one", "two"])
    await resource(api, nodes).create({ metadata: { name }, spec: {} });
  const manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    clock,
    controllers: ["attachdetach"],
  });
  running.push(manager);
  await manager.start();
  const attachments = resource(api, volumeAttachments);
  return {
    api,
    clock,
    attachments,
    on: async () => (await attachments.list()).items.map((a) => a.spec.nodeName),
    run: (name: string, nodeName: string) =>
      resource(api, pods, "n").create({
        metadata: { name },
        spec: {
          nodeName,
          containers: [{ name: "c" }],
          volumes: [{ name: "d", persistentVolumeClaim: { claimName: "data" } }],
        },
      }),
    end: (name: string) => resource(api, pods, "n").delete(name, { gracePeriodSeconds: 0 }),
    async status(name: string, status: core.NodeStatus) {
      const node = await resource(api, nodes).get(name);
      await resource(api, nodes).updateStatus({ ...node, status: { ...node.status, ...status } });
    },
  };
}

test("a volume is attached to its pod's node, and moves only after the kubelet has unmounted it", async () => {
  const c = await cluster();
  await c.run("a", "one");
  await until("an attachment", async () => (await c.on()).join() === "one");
  const name = attachmentName(csi, "one");
  const attachment = await c.attachments.get(name);
  expect(attachment.spec).toEqual({
    attacher: csi.driver,
    nodeName: "one",
    source: { persistentVolumeName: "pv" },
  });
  await c.attachments.updateStatus({ ...attachment, status: { attached: true } });
  const attached = async () =>
    (await resource(c.api, nodes).get("one")).status?.volumesAttached?.map((v) => v.name).join();
  await until("the node's word of it", async () => (await attached()) === IN_USE);

  await c.status("one", { volumesInUse: [IN_USE] });
  await c.end("a");
  await c.run("b", "two");
  const reported = () =>
    c.api.writes
      .filter((w) => w.target.resource === "events")
      .map(
        (w) =>
          (w.object as { note?: string; message?: string }).message ??
          (w.object as { note?: string }).note,
      );
  await until("the reason why it waits", async () =>
    reported().some((m) => m?.startsWith('Multi-Attach error for volume "pv"')),
  );
  expect(await c.on()).toEqual(["one"]);
  await c.status("one", { volumesInUse: [] });
  await until("the move", async () => (await c.on()).join() === "two");
  await eventually(async () => expect(await attached()).toBe(""));
});

test("VolumeAttachments of other controllers are kept, whether or not their volume exists", async () => {
  const c = await cluster();
  const names = ["of-a-volume", "of-none"];
  for (const [i, persistentVolumeName] of ["pv", "gone"].entries())
    await c.attachments.create({
      metadata: { name: names[i]! },
      spec: { attacher: "x", nodeName: "one", source: { persistentVolumeName } },
    });
  // Creating and deleting the controller's own attachment proves that it has synced the node.
  await c.run("a", "one");
  await until("an attachment", async () => (await c.on()).length === 3);
  await c.end("a");
  await until("its end", async () => (await c.on()).length <= 2);
  expect((await c.attachments.list()).items.map(({ metadata }) => metadata.name)).toEqual(names);
});

test("volumes are force-detached from an unready node after six minutes", async () => {
  const c = await cluster();
  await c.run("a", "one");
  await until("an attachment", async () => (await c.on()).join() === "one");
  await c.status("one", {
    volumesInUse: [IN_USE],
    conditions: [{ type: "Ready", status: "Unknown" }],
  });
  await c.end("a");
  await until("an unused attachment", async () => c.clock.nextTimerDelay !== undefined);
  c.clock.advance(300_000);
  expect(await c.on()).toEqual(["one"]);
  c.clock.advance(61_000);
  await until("its end", async () => (await c.on()).length === 0);
});

test("a driver with attachRequired: false gets no VolumeAttachment", async () => {
  const c = await cluster(false);
  await c.run("a", "one");
  await c.api.idle();
  expect(await c.on()).toEqual([]);
});
