// Bugs that Kubernetes has fixed in its controllers, and that need failed writes or stale caches.
// library/upstream-fixes.test.ts has those that need an API server.
import { afterEach, expect, test } from "bun:test";
import {
  type Collection,
  coreEvents,
  cronJobs,
  endpointSlices,
  endpoints,
  jobs,
  persistentVolumeClaims,
  persistentVolumes,
  pods,
  services,
} from "../client/resources.ts";
import { Cluster } from "./testing.ts";

let cluster: Cluster;
afterEach(() => cluster.stop());

async function start(controller: string): Promise<void> {
  cluster = new Cluster([controller]);
  await cluster.start();
}

const at = (of: Collection, name = "a") => ({ ...of, namespace: "team", name });
const create = (of: Collection, fields: object) =>
  cluster.api.create(at(of), { metadata: { name: "a" }, ...fields });
const selecting = { spec: { selector: { app: "a" }, clusterIP: "None", ports: [{ port: 80 }] } };

test("a Service without ipFamilies gets its Endpoints (kubernetes#138736)", async () => {
  await start("endpoints-controller");
  await create(services, selecting);
  await create(pods, {
    metadata: { name: "a", labels: { app: "a" } },
    spec: { containers: [] },
    status: { podIP: "10.0.0.1", podIPs: [{ ip: "10.0.0.1" }] },
  });
  await cluster.settle();
  expect(cluster.list(endpoints)).toMatchObject([
    { subsets: [{ notReadyAddresses: [{ ip: "10.0.0.1" }] }] },
  ]);
});

test("a mirrored slice that is already gone is not deleted over and over (kubernetes#141608)", async () => {
  await start("endpointslice-mirroring-controller");
  await create(services, { spec: {} });
  await create(endpoints, { subsets: [{ addresses: [{ ip: "10.0.0.1" }] }] });
  await cluster.settle();
  cluster.pauseWatch("endpointslices");
  await cluster.api.delete(at(endpointSlices, cluster.list(endpointSlices)[0]!.metadata.name));
  await cluster.api.patch(at(endpoints), "merge", { subsets: [] });
  await cluster.runMacrotasks(20);
  await cluster.settle();
  expect([...cluster.list(endpointSlices), ...cluster.list(coreEvents)]).toEqual([]);
});

test("a slice that is already gone causes no warning (kubernetes#141304)", async () => {
  await start("endpointslice-controller");
  await create(services, { spec: { ...selecting.spec, ipFamilies: ["IPv4", "IPv6"] } });
  await cluster.settle();
  cluster.pauseWatch("endpointslices");
  const gone = cluster.list(endpointSlices).find(({ addressType }) => addressType === "IPv6")!;
  await cluster.api.delete(at(endpointSlices, gone.metadata.name));
  await cluster.api.patch(at(services), "merge", { spec: { ipFamilies: ["IPv4"] } });
  await cluster.runMacrotasks(20);
  await cluster.settle();
  expect([...cluster.list(endpointSlices), ...cluster.list(coreEvents)]).toMatchObject([
    { addressType: "IPv4" },
  ]);
});

test("a deleted pod whose Job is gone loses its finalizer, although a write fails (kubernetes#141329, #134654)", async () => {
  await start("job-controller");
  await create(jobs, {
    spec: {
      suspend: true,
      selector: { matchLabels: { app: "a" } },
      template: { spec: { containers: [] } },
    },
  });
  await cluster.settle();
  cluster.failNextWrite({ when: "before" });
  const ownerReferences = [
    { apiVersion: "batch/v1", kind: "Job", name: "a", uid: "earlier", controller: true },
  ];
  await create(pods, {
    metadata: { name: "a", ownerReferences, finalizers: ["batch.kubernetes.io/job-tracking"] },
    spec: { containers: [] },
  });
  await cluster.api.delete(at(pods));
  await cluster.runMacrotasks(20);
  await cluster.settle();
  expect(cluster.list(pods)).toEqual([]);
});

test("a CronJob adopts the Job whose creation seemed to fail (kubernetes#136920)", async () => {
  await start("cronjob-controller");
  await create(cronJobs, {
    spec: { schedule: "0 0 * * *", timeZone: "UTC", jobTemplate: { spec: { template: {} } } },
  });
  await cluster.runMacrotasks(20);
  cluster.failNextWrite({ when: "after" });
  cluster.clock.advance(86_401_000);
  await cluster.runMacrotasks(20);
  await cluster.settle();
  expect(cluster.list(jobs)).toHaveLength(1);
  expect(cluster.list(cronJobs)[0]!.status?.active).toMatchObject([{ namespace: "team" }]);
});

test("a PV is released although its PVC went while the cache of PVs was stale (kubernetes#140691)", async () => {
  await start("persistentvolume-binder-controller");
  const size = { storage: "1Gi" };
  const accessModes = ["ReadWriteOnce"];
  await cluster.api.create(persistentVolumes, {
    metadata: { name: "v" },
    spec: { accessModes, capacity: size, persistentVolumeReclaimPolicy: "Retain" },
  });
  await cluster.settle();
  cluster.pauseWatch("persistentvolumes");
  await create(persistentVolumeClaims, { spec: { accessModes, resources: { requests: size } } });
  await cluster.runMacrotasks(40);
  await cluster.api.delete(at(persistentVolumeClaims));
  await cluster.runMacrotasks(20);
  await cluster.settle();
  expect(cluster.list(persistentVolumes)[0]!.status?.phase).toBe("Released");
});
