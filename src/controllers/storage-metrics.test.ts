// The test acts as the provisioner, the scheduler and the attacher of one CSI volume.
import { expect, test } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import {
  nodes,
  persistentVolumeClaims,
  persistentVolumes,
  pods,
  resource,
  storageClasses,
  volumeAttachments,
} from "../client/resources.ts";
import { SimulatedClock } from "../platform/time/clock.ts";
import { CheckedManager } from "../testing/checked-manager.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { eventually, until } from "../testing/until.ts";
import { volumeCounts } from "./persistentvolume/metrics.ts";

const DRIVER = "disk.example.com";
const PLUGIN = `kubernetes.io/csi:${DRIVER}`;

async function start() {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  const manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    clock,
    controllers: ["persistentvolume-binder", "attachdetach"],
  });
  await manager.start();
  const lines = (): string[] => manager.metrics.text().split("\n");
  return {
    api,
    clock,
    lines,
    /** The samples of a metric. */
    samples: (name: string): string[] =>
      lines().flatMap((line) => (line.startsWith(`${name}{`) ? line.slice(name.length) : [])),
    /** Lets the controllers see the last change, and then lets time pass. */
    async pass(ms: number): Promise<void> {
      await api.idle();
      clock.advance(ms);
    },
    [Symbol.asyncDispose]: () => manager.stop(),
  };
}

test("the storage metrics follow a volume from its claim to its deletion", async () => {
  await using started = await start();
  const { api, clock, lines } = started;
  const shows = (line: string): Promise<unknown> =>
    eventually(() => expect(lines()).toContain(line));
  const attachLine = (operation: string, status: string): string =>
    `storage_operation_duration_seconds_sum{migrated="false",operation_name="volume_${operation}",status="${status}",volume_plugin="${PLUGIN}"}`;
  const claims = resource(api, persistentVolumeClaims, "n");
  const volumes = resource(api, persistentVolumes);
  const attachments = resource(api, volumeAttachments);
  const claimLabels = 'namespace="n",storage_class="fast",volume_attributes_class=""';

  await resource(api, nodes).create({ metadata: { name: "one" }, spec: {} });
  await resource(api, storageClasses).create({ metadata: { name: "fast" }, provisioner: DRIVER });
  const common = { storageClassName: "fast", accessModes: ["ReadWriteOnce" as const] };
  const resources = { requests: { storage: "1Gi" } };
  const claim = await claims.create({ metadata: { name: "c" }, spec: { ...common, resources } });
  await shows(`pv_collector_unbound_pvc_count{${claimLabels}} 1`);
  await until("the request to provision", async () => (await claims.get("c")).metadata.annotations);
  await api.idle();

  clock.advance(2000);
  await volumes.create({
    metadata: { name: "v", annotations: { "pv.kubernetes.io/provisioned-by": DRIVER } },
    spec: {
      ...common,
      capacity: resources.requests,
      csi: { driver: DRIVER, volumeHandle: "h" },
      persistentVolumeReclaimPolicy: "Delete",
      claimRef: { namespace: "n", name: "c", uid: claim.metadata.uid },
    },
  });
  await shows(
    `volume_operation_total_seconds_sum{operation_name="provision",plugin_name="${DRIVER}"} 2`,
  );
  await shows(`pv_collector_bound_pvc_count{${claimLabels}} 1`);
  await shows('pv_collector_bound_pv_count{storage_class="fast"} 1');
  await shows(`pv_collector_total_pv_count{plugin_name="${PLUGIN}",volume_mode="Filesystem"} 1`);
  expect(lines().filter((line) => line.includes("unbound"))).toEqual([]);

  await resource(api, pods, "n").create({
    metadata: { name: "p" },
    spec: {
      nodeName: "one",
      containers: [{ name: "c" }],
      volumes: [{ name: "data", persistentVolumeClaim: { claimName: "c" } }],
    },
  });
  const total = `attachdetach_controller_total_volumes{plugin_name="${PLUGIN}",state=`;
  await shows(`${total}"desired_state_of_world"} 1`);
  const { metadata } = await until(
    "the attachment",
    async () => (await attachments.list()).items[0],
  );
  const report = async (after: number, status: object): Promise<void> => {
    await api.idle();
    clock.advance(after);
    const target = { ...volumeAttachments, name: metadata.name!, subresource: "status" };
    await api.patch(target, "merge", { status });
  };
  await report(1000, { attached: false, attachError: { message: "busy" } });
  await shows(`${attachLine("attach", "fail-unknown")} 1`);
  expect(lines()).not.toContain(`${total}"actual_state_of_world"} 1`);
  await report(3000, { attached: true, attachError: null });
  await shows(`${attachLine("attach", "success")} 3`);
  await shows(`${total}"actual_state_of_world"} 1`);

  await resource(api, pods, "n").delete("p", { gracePeriodSeconds: 0 });
  await shows(`${attachLine("detach", "success")} 0`);
  await claims.delete("c");
  await shows('pv_collector_unbound_pv_count{storage_class="fast"} 1');
  clock.advance(5000);
  await volumes.delete("v");
  await shows(
    `volume_operation_total_seconds_sum{operation_name="delete",plugin_name="${DRIVER}"} 5`,
  );
});

test("each try of an attacher is recorded once, from its own start", async () => {
  await using c = await start();
  const target = { ...volumeAttachments, name: "a" };
  const report = async (after: number, status: object): Promise<void> => {
    await c.pass(after);
    await c.api.patch({ ...target, subresource: "status" }, "merge", { status });
  };
  await c.api.create(volumeAttachments, {
    metadata: { name: "a", finalizers: ["example.com/attacher"] },
    spec: { attacher: DRIVER, nodeName: "elsewhere", source: {} },
  });
  await report(1000, { attached: false, attachError: { message: "busy" } });
  await report(1000, { attachmentMetadata: { try: "2" } });
  await report(1000, { attachError: { message: "still busy" } });
  await report(4000, { attached: true, attachError: null });
  await report(9000, { attachmentMetadata: { try: "3" } });
  await c.pass(9000);
  await c.api.delete(target);
  await report(2000, { attachmentMetadata: null });
  await report(3000, { detachError: { message: "busy" } });
  await c.pass(6000);
  await c.api.patch(target, "merge", { metadata: { finalizers: null } });
  await c.pass(0);
  const series = (suffix: string): string[] =>
    c
      .samples(`storage_operation_duration_seconds_${suffix}`)
      .map((sample) => sample.replace(/.*"volume_(\w+)",status="([\w-]+)".*}/, "$1 $2"))
      .sort();
  expect(series("sum")).toEqual([
    "attach fail-unknown 3",
    "attach success 4",
    "detach fail-unknown 5",
    "detach success 6",
  ]);
  expect(series("count").map((sample) => sample.at(-1))).toEqual(["2", "1", "1", "1"]);
});

test("an attachment without a finalizer is detached in no time", async () => {
  await using c = await start();
  const spec = { attacher: DRIVER, nodeName: "elsewhere", source: {} };
  await c.api.create(volumeAttachments, { metadata: { name: "a" }, spec });
  await c.pass(5000);
  await c.api.delete({ ...volumeAttachments, name: "a" });
  await c.pass(0);
  expect(c.samples("storage_operation_duration_seconds_sum")).toEqual([
    expect.stringMatching(/detach.* 0$/),
  ]);
});

test.each([
  ["Delete", "Released", [`{operation_name="delete",plugin_name="${DRIVER}"} 3`]],
  ["Retain", "Released", []],
  ["Delete", "Available", []],
])(
  "the deletion of a PV with the policy %s in the phase %s is timed as %j",
  async (policy, phase, expected) => {
    await using c = await start();
    const target = { ...persistentVolumes, name: "v" };
    await c.api.create(persistentVolumes, {
      metadata: { name: "v", annotations: { "pv.kubernetes.io/provisioned-by": DRIVER } },
      spec: {
        csi: { driver: DRIVER, volumeHandle: "h" },
        persistentVolumeReclaimPolicy: policy,
        ...(phase === "Released" && { claimRef: { namespace: "n", name: "gone", uid: "1" } }),
      },
      status: { phase },
    });
    await c.pass(1000);
    await c.api.patch(target, "merge", { metadata: { labels: { a: "b" } } });
    await c.pass(2000);
    await c.api.delete(target);
    await c.pass(0);
    expect(c.samples("volume_operation_total_seconds_sum")).toEqual(expected);
  },
);

test("PVs are counted by plugin, mode and class, and PVCs by their classes", () => {
  const volumes: object[] = [
    { spec: { hostPath: {} }, status: { phase: "Bound" } },
    { spec: { local: {}, volumeMode: "Block" } },
    { spec: { flexVolume: {} } },
  ];
  const claim = { metadata: { namespace: "n" }, spec: { volumeAttributesClassName: "gold" } };
  const lines = volumeCounts(volumes as core.PersistentVolume[], [claim]).split("\n");
  expect(lines.filter((line) => line.startsWith("pv_")).sort()).toEqual([
    'pv_collector_bound_pv_count{storage_class=""} 1',
    'pv_collector_total_pv_count{plugin_name="N/A",volume_mode="Filesystem"} 1',
    'pv_collector_total_pv_count{plugin_name="kubernetes.io/host-path",volume_mode="Filesystem"} 1',
    'pv_collector_total_pv_count{plugin_name="kubernetes.io/local-volume",volume_mode="Block"} 1',
    'pv_collector_unbound_pv_count{storage_class=""} 2',
    'pv_collector_unbound_pvc_count{namespace="n",storage_class="",volume_attributes_class="gold"} 1',
  ]);
});
