import { afterEach, expect, test } from "bun:test";
import { rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import type * as core from "../api/gen/core/v1.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { SOURCE_USE_FILE } from "../cluster/model/layout.ts";
import { readSourceUse } from "../cluster/model/source-use.ts";
import { type HoldBackContext, whyHeldBack } from "../cluster/node/hold-back.ts";
import { NodePaths } from "../kubelet/model/node-paths.ts";
import { keepApart } from "./separation.ts";
import { removeTemporaries, settings, storedObject, temporary, textOf, write } from "./testing.ts";

afterEach(removeTemporaries);

const podWith = (volume: object, container: object = {}, spec: object = {}): core.Pod => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { namespace: "shop", name: "app" },
  spec: {
    volumes: [{ name: "v", ...volume }],
    containers: [
      { name: "c", image: "app", volumeMounts: [{ name: "v", mountPath: "/v" }], ...container },
    ],
    ...spec,
  },
});
const onHost = (path: string) => ({ hostPath: { path } });
const claiming = (claimName: string, readOnly = false) => ({
  persistentVolumeClaim: { claimName, readOnly },
});
const readOnly = { volumeMounts: [{ name: "v", mountPath: "/v", readOnly: true }] };
const withPort = (hostPort: number) => ({ ports: [{ containerPort: 80, hostPort }] });

const volumes: Record<string, object> = {
  csi: { metadata: {}, spec: { csi: { driver: "d", volumeHandle: "1" } } },
  nfs: { metadata: {}, spec: { nfs: { server: "s", path: "/export" } } },
  disk: { metadata: {}, spec: { local: { path: "/mnt/disk" } } },
  "pvc-1": {
    metadata: {
      name: "pvc-1",
      annotations: { "pv.kubernetes.io/provisioned-by": "kubun.dev/local" },
    },
    spec: { local: { path: "/srv/data/node/volumes/pvc-1" } },
  },
};
const createdLater = { metadata: {}, spec: { csi: { driver: "d", volumeHandle: "10" } } };

const sourceObjects: Record<string, object> = {
  ...Object.fromEntries(
    Object.entries(volumes).map(([name, v]) => [`persistentvolumes/${name}`, v]),
  ),
  "pods/shop/app": podWith(onHost("/srv/data"), withPort(8080)),
  "pods/shop/monitor": podWith(
    onHost("/"),
    { ...readOnly, image: "monitor" },
    { hostNetwork: true },
  ),
  "pods/shop/driver": podWith(onHost("/var/lib/kubelet")),
  "cronjobs/shop/report": {
    apiVersion: "batch/v1",
    kind: "CronJob",
    metadata: { namespace: "shop", name: "report" },
    spec: { jobTemplate: { spec: { template: podWith(onHost("/srv/reports")) } } },
  },
  "services/specs/shop/web": {
    metadata: { namespace: "shop", name: "web" },
    spec: {
      externalIPs: ["192.0.2.1"],
      healthCheckNodePort: 30_001,
      ports: [{ nodePort: 30_000 }, { nodePort: 30_000, protocol: "UDP" }],
    },
  },
  "ranges/servicenodeports": { range: "30000-30003" },
};

async function cloned(share: string[] = [], source: Partial<ClusterFile> = {}, namespace?: string) {
  const dirs = { source: temporary(), copy: temporary() };
  write(join(dirs.source, "registry/port"), "5000");
  write(join(dirs.source, "node/ingress-ports.json"), '{"http":80}');
  const stored = Object.entries(sourceObjects).map(([path, object]) => storedObject(path, object));
  const notes: string[] = [];
  const options = { share, namespace, note: (line: string) => void notes.push(line) };
  const kept = await keepApart(
    stored,
    { ...settings, runtime: "embedded", ...source },
    dirs,
    options,
  );
  const objects = Object.fromEntries(
    kept.map(({ key, value }) => [
      textOf(key).slice("/registry/".length),
      JSON.parse(textOf(value)),
    ]),
  );
  const get = async ({ resource, name }: { resource: string; name: string }) =>
    resource === "persistentvolumes"
      ? (volumes[name] ?? createdLater)
      : { spec: { volumeName: name } };
  const context: HoldBackContext = {
    home: { dir: join(dirs.copy, "node") },
    paths: new NodePaths([
      { wellKnownPath: "/var/lib/kubelet", perNodePath: join(dirs.copy, "kubelet") },
    ]),
    transport: { get } as HoldBackContext["transport"],
    hasMachineFiles: !source.isolateNodes,
  };
  const holds = async (pod: core.Pod) => (await whyHeldBack(pod, context)) !== undefined;
  return { ...dirs, objects, notes, holds };
}

test.each<[string, core.Pod, boolean]>([
  ["writes to the source's hostPath", podWith(onHost("/srv/data/")), true],
  ["writes below it", podWith(onHost("/srv/data/a")), true],
  ["writes above it", podWith(onHost("/srv")), true],
  ["writes to the hostPath of a CronJob", podWith(onHost("/srv/reports")), true],
  ["writes to the source's CSI volume", podWith(claiming("csi")), true],
  ["writes to the source's local disk", podWith(claiming("disk")), true],
  ["writes to the source's NFS export", podWith({ nfs: { server: "s", path: "/export/a" } }), true],
  ["has the source's hostPort", podWith({}, withPort(8080)), true],
  [
    "is the source's in the host's network",
    podWith({}, { image: "monitor" }, { hostNetwork: true }),
    true,
  ],
  ["only reads a hostPath", podWith(onHost("/srv/data"), readOnly), false],
  ["only reads a PVC", podWith(claiming("nfs", true)), false],
  ["writes to another hostPath", podWith(onHost("/srv/database")), false],
  ["writes to its node's own directory", podWith(onHost("/var/lib/kubelet")), false],
  ["has a volume of the default StorageClass", podWith(claiming("pvc-1")), false],
  ["has a CSI volume of its own", podWith(claiming("later")), false],
  ["has another hostPort", podWith({}, withPort(8081)), false],
])("a clone's pod that %s", async (_, pod, isHeld) => {
  expect(await (await cloned()).holds(pod)).toBe(isHeld);
});

test("a link to the source's data directory is noticed, until the user deletes the record", async () => {
  const { source, copy, holds } = await cloned();
  const link = join(temporary(), "link");
  symlinkSync(source, link);
  expect(await holds(podWith(onHost(link)))).toBe(true);
  rmSync(join(copy, SOURCE_USE_FILE));
  expect(await holds(podWith(onHost(link)))).toBe(false);
});

test("a clone has other node ports, no external IPs and suspended CronJobs, and says so", async () => {
  const { objects, notes, copy } = await cloned();
  const { ports, healthCheckNodePort, externalIPs } = objects["services/specs/shop/web"].spec;
  expect([ports[0].nodePort, healthCheckNodePort].sort()).toEqual([30_002, 30_003]);
  expect([ports[1].nodePort, externalIPs]).toEqual([ports[0].nodePort, undefined]);
  expect(objects["ranges/servicenodeports"]).toBeUndefined();
  expect(objects["cronjobs/shop/report"].spec.suspend).toBe(true);
  expect(readSourceUse(copy)?.ownPorts).toEqual([80, 5000]);
  expect(notes.join("\n")).toMatch(
    /\/srv\/data.*8080\/TCP.*monitor.*30000 to 3000.*shop\/web.*shop\/report/s,
  );
});

test.each<[string, string[], Partial<ClusterFile>]>([
  ["--share", ["volumes", "ports", "cronjobs"], {}],
  ["only simulated nodes", [], { runtime: "none" }],
])("with %s, a clone is like its source", async (_, share, source) => {
  const { objects, notes, holds } = await cloned(share, source);
  expect([objects, notes]).toEqual([sourceObjects, []]);
  expect(await holds(sourceObjects["pods/shop/app"] as core.Pod)).toBe(false);
});

test("isolated nodes have their own paths and ports, but share servers", async () => {
  const { holds } = await cloned([], { isolateNodes: true });
  expect(await holds(sourceObjects["pods/shop/app"] as core.Pod)).toBe(false);
  expect(await holds(podWith(claiming("nfs")))).toBe(true);
});

test("a restored namespace's protections hold back no pod of another", async () => {
  const { holds } = await cloned([], {}, "shop");
  const pod = podWith(onHost("/srv/data"));
  expect(await holds(pod)).toBe(true);
  expect(await holds({ ...pod, metadata: { namespace: "constructor" } })).toBe(false);
});
