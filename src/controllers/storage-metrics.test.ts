// The test acts as the provisioner, the scheduler and the attacher of one CSI volume.
import { expect, test } from "bun:test";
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

const DRIVER = "disk.example.com";
const PLUGIN = `kubernetes.io/csi:${DRIVER}`;

test("the storage metrics follow a volume from its claim to its deletion", async () => {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  await using manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    clock,
    controllers: ["persistentvolume-binder", "attachdetach"],
  });
  await manager.start();
  const lines = (): string[] => manager.metrics.text().split("\n");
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
