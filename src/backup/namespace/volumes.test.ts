import { describe, expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { LOCAL_PROVISIONER } from "../../api/rules/local-volumes.ts";
import { notFound } from "../../api/status.ts";
import { persistentVolumeClaims, persistentVolumes, pods } from "../../client/resources.ts";
import type { Target } from "../../client/transport.ts";
import { chooseDistributionsBy } from "../../cluster/model/distribution.ts";
import { kindDistribution } from "../../kind/mod.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { hostnameOf } from "../provisioned.ts";
import type { RunningCluster } from "../running-cluster.ts";
import { localVolume, nodeNamed, withoutDelays } from "../testing.ts";
import type { SavedNamespace } from "./unpack.ts";
import { planVolumes, restoreVolume, unboundClaims } from "./volumes.ts";

const node = {
  metadata: { name: "n1" },
  status: { conditions: [{ type: "Ready", status: "True" }] },
};

const volumeOf = (name: string): core.PersistentVolume => ({
  metadata: { name, annotations: { "pv.kubernetes.io/provisioned-by": LOCAL_PROVISIONER } },
  spec: { local: { path: `/data/node/volumes/${name}` }, claimRef: { namespace: "shop", name } },
});

/**
 * Plans a volume for each name, in a cluster that has none of their objects.
 * @param onNode returns the node's volumes, given how many PersistentVolumes were looked up
 */
async function plan(names: readonly string[], onNode: (lookups: number) => string[]) {
  const calls = { nodes: 0, volumes: 0 };
  let lookups = 0;
  const running = {
    ownNodes: ["n1"],
    api: {
      async get(target: Target): Promise<never> {
        if (target.resource === "persistentvolumes") lookups++;
        throw notFound({ group: "", resource: target.resource }, target.name!);
      },
    },
    async realNodes() {
      calls.nodes++;
      return [node];
    },
    async listVolumes() {
      calls.volumes++;
      return { dir: "/data/node/volumes", names: onNode(lookups) };
    },
  } as unknown as RunningCluster;
  const saved = {
    header: { cluster: {} },
    objects: [],
    volumes: new Map(names.map((name) => [name, volumeOf(name)])),
  } as unknown as SavedNamespace;
  const claims = names.map((name) => ({
    metadata: { namespace: "shop", name },
    spec: { volumeName: name },
  }));
  const options = { emptyVolumes: false, note() {} };
  const plans = await planVolumes(running, saved, claims, () => true, options);
  return { calls, delivered: plans.flatMap(({ delivery }) => delivery?.directory ?? []) };
}

test("the nodes and their volumes are listed once for all PVCs", async () => {
  const names = Array.from({ length: 20 }, (_, i) => `pvc-${i}`);
  expect(await plan(names, () => [])).toEqual({
    calls: { nodes: 1, volumes: 1 },
    delivered: names,
  });
});

test("a volume whose deletion ends during the planning gets the backup's data", async () => {
  const { delivered } = await plan(["pvc-a", "pvc-b", "pvc-c"], (lookups) =>
    lookups < 2 ? ["pvc-b", "pvc-c"] : ["pvc-c"],
  );
  expect(delivered).toEqual(["pvc-a", "pvc-b"]);
});

const claims = { ...persistentVolumeClaims, namespace: "shop" };
const claim = { metadata: { namespace: "shop", name: "data" }, spec: { volumeName: "pvc-a" } };
const claimRef = { ...claim.metadata, uid: "former", resourceVersion: "1" };
const deleting = { deletionTimestamp: "2030-01-01T00:00:00Z" };

const volumeOn = (host: string, spec: core.PersistentVolumeSpec = {}): core.PersistentVolume =>
  localVolume("pvc-a", host, { claimRef, persistentVolumeReclaimPolicy: "Delete", ...spec });

const retained = { persistentVolumeReclaimPolicy: "Retain" } as const;
const withSource = (spec: core.PersistentVolumeSpec): core.PersistentVolume =>
  volumeOn("n1", { local: undefined, ...spec });

/** A running cluster, and a backup with the PVC `claim`. */
class Restore {
  readonly api = new MemoryApi();
  readonly clock = new SimulatedClock(0);
  readonly notes: string[] = [];
  /** The calls of `addVolume`, each with the number of PersistentVolumes at that time. */
  readonly deliveries: string[] = [];
  nodes = [nodeNamed("a"), nodeNamed("n1"), nodeNamed("own")];
  onNode: string[] = [];
  cluster = {};
  savedCluster = {};
  savedVolume = volumeOn("n1");
  savedObjects: object[] = [];
  hasData = true;
  emptyVolumes = false;

  constructor(fields: Partial<Restore> = {}) {
    Object.assign(this, fields);
  }

  get running(): RunningCluster {
    return {
      api: this.api,
      cluster: this.cluster,
      ownNodes: ["own"],
      realNodes: async () => this.nodes,
      listVolumes: async (name: string) => ({ dir: `/${name}/node/volumes`, names: this.onNode }),
      addVolume: async (node: string, to: { directory: string }, from: string) => {
        this.deliveries.push([node, to.directory, from, this.volumes.length].join(" "));
        return ["the node's warning"];
      },
    } as unknown as RunningCluster;
  }

  get volumes(): core.PersistentVolume[] {
    return this.api.all(persistentVolumes);
  }

  addVolume(volume: core.PersistentVolume): Promise<core.PersistentVolume> {
    return this.api.create(persistentVolumes, volume);
  }

  addClaim(volumeName = "pvc-a", metadata = {}): Promise<unknown> {
    const live = { ...claim.metadata, uid: "chosen-live", ...metadata };
    return this.api.create(claims, { metadata: live, spec: { volumeName } });
  }

  async run() {
    const saved = {
      header: { cluster: this.savedCluster },
      objects: this.savedObjects,
      volumes: new Map([["pvc-a", this.savedVolume]]),
    } as SavedNamespace;
    const note = (line: string): void => void this.notes.push(line);
    const options = { emptyVolumes: this.emptyVolumes, note };
    const pending = { metadata: { namespace: "shop", name: "pending" }, spec: {} };
    const plans = await withoutDelays(
      () => planVolumes(this.running, saved, [pending, claim], () => this.hasData, options),
      this.clock,
    );
    expect(plans).toHaveLength(1);
    await restoreVolume(this.running, plans[0]!, (directory) => `/staging/${directory}`, note);
    return plans[0]!;
  }
}

describe("a deleted PVC", () => {
  test("gets its PersistentVolume first, and then the backup's data on its node", async () => {
    const restore = new Restore();
    await restore.run();
    expect(restore.deliveries).toEqual(["n1 pvc-a /staging/pvc-a 1"]);
    expect(restore.volumes[0]!.spec).toEqual({
      ...restore.savedVolume.spec,
      local: { path: "/n1/node/volumes/pvc-a" },
      claimRef: claim.metadata,
    });
    expect(restore.notes).toEqual(["the node's warning"]);
  });

  test.each([
    ["this machine", undefined, "own"],
    ["a node that suits its pod", { "kubernetes.io/hostname": "a" }, "a"],
  ])("whose node was removed moves to %s", async (_, nodeSelector, host) => {
    const volumes = [{ name: "v", persistentVolumeClaim: { claimName: "data" } }];
    const pod = { kind: "Pod", metadata: claim.metadata, spec: { nodeSelector, volumes } };
    const restore = new Restore({ savedVolume: volumeOn("lost"), savedObjects: [pod] });
    await restore.run();
    expect(restore.volumes.map(hostnameOf)).toEqual([host]);
    expect(restore.deliveries).toEqual([`${host} pvc-a /staging/pvc-a 1`]);
  });

  test("does not wait for a removed node to delete its former volume", async () => {
    const restore = new Restore({ savedVolume: volumeOn("n1", { capacity: { storage: "1Gi" } }) });
    const former = volumeOn("lost");
    await restore.addVolume({ ...former, metadata: { ...former.metadata, finalizers: ["a/b"] } });
    await restore.run();
    expect(restore.volumes.map(hostnameOf)).toEqual(["own"]);
    expect(restore.volumes[0]!.spec.capacity).toEqual({ storage: "1Gi" });
    expect(restore.deliveries).toHaveLength(1);
  });

  test("gets its retained volume with the current data, also if the backup has none", async () => {
    const restore = new Restore({ onNode: ["pvc-a"], hasData: false });
    const { metadata } = await restore.addVolume(volumeOn("a", retained));
    await restore.run();
    expect(restore.volumes).toMatchObject([{ metadata: { uid: metadata.uid }, spec: retained }]);
    expect(restore.volumes[0]!.spec.claimRef).toEqual(claim.metadata);
    expect(restore.deliveries).toEqual([]);
    expect(restore.notes).toEqual([expect.stringContaining("bound to its retained volume")]);
  });

  test("reserves an available volume that has to move", async () => {
    const restore = new Restore();
    await restore.addVolume(volumeOn("lost", { ...retained, claimRef: undefined }));
    await restore.run();
    expect(restore.volumes.map(hostnameOf)).toEqual(["own"]);
    expect(restore.volumes[0]!.spec).toMatchObject({ ...retained, claimRef: claim.metadata });
  });

  test("gets an NFS volume as it was saved", async () => {
    const nfs = { server: "nas", path: "/shop" };
    const restore = new Restore({ savedVolume: withSource({ ...retained, nfs }), nodes: [] });
    await restore.run();
    expect([restore.volumes[0]!.spec.nfs, restore.deliveries]).toEqual([nfs, []]);
  });

  const ofKind = {
    savedCluster: { isolateNodes: true },
    savedVolume: withSource({ hostPath: { path: "/var/local-path-provisioner/pvc-a_shop_data" } }),
  };

  test("of a kind cluster gets its data in another", async () => {
    chooseDistributionsBy(async (spec) => kindDistribution(spec));
    const restore = new Restore({ ...ofKind, cluster: ofKind.savedCluster });
    await restore.run();
    expect(restore.deliveries).toEqual(["n1 pvc-a_shop_data /staging/pvc-a_shop_data 1"]);
    expect(restore.volumes[0]!.spec.hostPath).toEqual(ofKind.savedVolume.spec.hostPath!);
  });

  const ofDriver = withSource({ csi: { driver: "disks", volumeHandle: "1" } });
  const down = [nodeNamed("n1", "Unknown"), nodeNamed("own")];

  test.each<[string, Partial<Restore>, RegExp]>([
    ["the backup lacks its data", { hasData: false }, /lacks its data.*--empty-volumes/],
    ["a driver has deleted its data", { savedVolume: ofDriver }, /lacks its data/],
    ["its node is down", { nodes: down, emptyVolumes: true }, /n1 is not Ready: start it/],
    ["no node is left", { nodes: [] }, /no longer exists.*join a machine/],
    ["only a kind cluster has such volumes", ofKind, /is a kind cluster's/],
  ])("stops the whole restore if %s", async (_, fields, reason) => {
    const restore = new Restore(fields);
    await expect(restore.run()).rejects.toThrow(reason);
    expect([restore.api.writes, restore.deliveries]).toEqual([[], []]);
  });

  test.each([[undefined], [[]]])("never takes another PVC's volume (nodes: %j)", async (nodes) => {
    const restore = new Restore({ emptyVolumes: true, ...(nodes && { nodes }) });
    await restore.addVolume(volumeOn("n1", { claimRef: { ...claimRef, name: "other" } }));
    await expect(restore.run()).rejects.toThrow(
      "nothing was restored, because of the PVC data: its PersistentVolume now belongs to another",
    );
  });

  test.each<[string, Partial<Restore>]>([
    ["with --empty-volumes", { hasData: false, emptyVolumes: true }],
    [
      "if it was simulated",
      { savedVolume: withSource({ hostPath: { path: "/simulated-volumes/a" } }) },
    ],
  ])("without data is left to the provisioner %s", async (_, fields) => {
    const restore = new Restore(fields);
    expect(await restore.run()).toMatchObject({ decision: "no data", obstacle: undefined });
    expect([restore.volumes, restore.deliveries]).toEqual([[], []]);
  });
});

describe("an existing PVC", () => {
  const bound = { claimRef: { ...claimRef, uid: "chosen-live" } };

  test("keeps its data", async () => {
    const restore = new Restore({ onNode: ["pvc-a"] });
    await restore.addClaim();
    await restore.addVolume(volumeOn("n1", bound));
    await restore.run();
    expect([restore.api.writes.slice(2), restore.deliveries]).toEqual([[], []]);
    expect(restore.notes).toEqual([expect.stringContaining("keeps the data that it has")]);
  });

  test.each([
    ["is gone", undefined],
    ["was retained for its predecessor", volumeOn("n1", retained)],
  ])("gets a volume that %s, under its own UID", async (_, volume) => {
    const restore = new Restore();
    await restore.addClaim();
    if (volume) await restore.addVolume(volume);
    await restore.run();
    expect(restore.volumes[0]!.spec.claimRef).toEqual({ ...claim.metadata, uid: "chosen-live" });
  });

  test.each<[string, string, Partial<Restore>, RegExp]>([
    ["has another volume", "pvc-b", {}, /is not overwritten/],
    ["has another volume, and no node", "pvc-b", { nodes: [] }, /is not overwritten/],
    ["has another volume, with --empty-volumes", "pvc-b", { emptyVolumes: true }, /^none$/],
    ["has lost its data", "pvc-a", { hasData: false, emptyVolumes: true }, /lacks its data/],
    ["is on a node that is down", "pvc-a", { nodes: [nodeNamed("n1", "False")] }, /not Ready/],
  ])("that %s is left alone, and stops nothing else", async (_, volumeName, fields, reason) => {
    const restore = new Restore(fields);
    await restore.addClaim(volumeName);
    expect((await restore.run()).obstacle ?? "none").toMatch(reason);
    expect([restore.volumes, restore.deliveries, restore.notes]).toEqual([[], [], []]);
  });
});

describe("a deletion in progress", () => {
  test("is awaited, and then the node gets the backup's data", async () => {
    const restore = new Restore({ onNode: ["pvc-a"] });
    await restore.addVolume(volumeOn("n1"));
    restore.clock.after(5000, () => {
      restore.nodes = [nodeNamed("own")];
      restore.onNode = [];
      void restore.api.delete({ ...persistentVolumes, name: "pvc-a" });
    });
    await restore.run();
    expect(restore.notes[0]).toStartWith("Waiting for the deletion of the PVC data");
    expect(restore.deliveries).toEqual(["own pvc-a /staging/pvc-a 1"]);
    expect(restore.clock.elapsed()).toBeLessThan(10_000);
  });

  test("stops the restore if it does not end", async () => {
    const restore = new Restore();
    await restore.addClaim("pvc-a", deleting);
    await expect(restore.run()).rejects.toThrow("is still being deleted");
  });

  test("stops the restore at once if pods hold the PVC", async () => {
    const restore = new Restore();
    await restore.addClaim("pvc-a", deleting);
    const volumes = [{ name: "v", persistentVolumeClaim: { claimName: "data" } }];
    const spec = { nodeName: "n1", volumes };
    for (const namespace of ["shop", "other"])
      await restore.api.create({ ...pods, namespace }, { metadata: { name: namespace }, spec });
    await expect(restore.run()).rejects.toThrow("'kubectl -n shop delete pod shop'");
    expect(restore.notes).toEqual([]);
  });
});

test("only the PVCs that are not bound in time are reported", async () => {
  const { api, clock, running } = new Restore();
  const named = (name: string) => ({ metadata: { namespace: "shop", name }, spec: {} });
  await api.create(claims, { ...named("stuck"), status: { phase: "Pending" } });
  clock.after(
    5000,
    () => void api.create(claims, { ...named("late"), status: { phase: "Bound" } }),
  );
  const unbound = (...names: string[]) =>
    withoutDelays(() => unboundClaims(running, names.map(named)), clock);
  expect(await unbound("late")).toEqual([]);
  expect(clock.elapsed()).toBeLessThan(10_000);
  expect(await unbound("late", "stuck", "gone")).toEqual([named("stuck"), named("gone")]);
});
