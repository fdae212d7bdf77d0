// The provisioner alone: the tests bind and release its volumes, and stand in for disk quotas.
//
// @needs linux
import { afterEach, beforeEach, expect, type Mock, mock, spyOn, test } from "bun:test";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as core from "../api/gen/core/v1.ts";
import { gone, notFound } from "../api/status.ts";
import {
  coreEvents,
  nodes,
  persistentVolumeClaims,
  persistentVolumes,
  storageClasses,
} from "../client/resources.ts";
import * as projectQuota from "../platform/linux/project-quota.ts";
import * as remoteMounts from "../platform/linux/remote-mounts.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { untilTrue } from "../testing/until.ts";
import { quotaProjectId, volumeFor } from "./core.ts";
import { Provisioner } from "./mod.ts";
import {
  localPathVolumes,
  localVolumes,
  sharedPathVolumes,
  type VolumeType,
} from "./volume-types.ts";

type Claim = core.PersistentVolumeClaim;
type Volume = core.PersistentVolume;

const GIB = 2 ** 30;
const node: core.Node = {
  metadata: { name: "one", labels: { "kubernetes.io/hostname": "host" } },
  spec: {},
};
const storageClass = { metadata: { name: "standard" }, provisioner: "any" };
const claims = { ...persistentVolumeClaims, namespace: "shop" };

let dir: string;
let root: string;
let otherRoot: string;
let api: MemoryApi;
let provisioner: Provisioner;
let ownType: VolumeType;
let setQuota: Mock<typeof projectQuota.setDirectoryQuota>;
let readQuota: Mock<typeof projectQuota.directoryQuota>;
/** The logged failures. A test removes those that it expects. */
let errors: unknown[];

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), "provisioner-"));
  root = join(dir, "node/volumes");
  otherRoot = join(dir, "local-path");
  errors = [];
  setQuota = spyOn(projectQuota, "setDirectoryQuota").mockReturnValue(undefined);
  readQuota = spyOn(projectQuota, "directoryQuota").mockReturnValue(undefined);
  api = new MemoryApi();
  await api.create(nodes, node);
  await api.create(storageClasses, storageClass);
});
afterEach(async () => {
  await provisioner.stop();
  setQuota.mockRestore();
  readQuota.mockRestore();
  rmSync(dir, { recursive: true, force: true });
  expect(errors).toEqual([]);
});

async function start(type?: VolumeType): Promise<void> {
  ownType = type ?? localVolumes;
  const record = (message: string, error: unknown): void => {
    if (message.endsWith("requeuing")) errors.push((error as Error).message);
  };
  provisioner = new Provisioner({
    transport: api,
    nodeName: "one",
    root,
    type,
    log: {
      info: (message, fields) => record(message, fields?.err),
      warn: (message) => errors.push(message),
      error: record,
    },
  });
  await provisioner.start();
}

function createClaim(name: string, type = ownType, spec: Claim["spec"] = {}): Promise<Claim> {
  const annotations = {
    "volume.kubernetes.io/storage-provisioner": type.provisioner,
    "volume.kubernetes.io/selected-node": "one",
  };
  return api.create<Claim>(claims, {
    metadata: { name, annotations },
    spec: { storageClassName: "standard", resources: { requests: { storage: "1Gi" } }, ...spec },
  });
}

const eventsOf = (claim: string): string[] =>
  api
    .all(coreEvents)
    .filter(({ involvedObject }) => involvedObject.name === claim)
    .map(({ type, reason, message }) => `${type} ${reason}: ${message}`)
    .sort();

/** The provisioner works in order, so it is done with all changes once it refuses a later PVC. */
async function settle(): Promise<void> {
  await api.idle();
  const name = crypto.randomUUID();
  await createClaim(name, ownType, { volumeMode: "Block" });
  await untilTrue(() => eventsOf(name).length > 0);
  await api.delete({ ...claims, name });
  await api.idle();
}

/** Creates a PV of 1Gi for the PVC `data`, and its directory. Returns the directory. */
async function createVolume(
  phase: core.PersistentVolumePhase,
  { type = localVolumes, parent = root, claimUid = "gone", on = node } = {},
): Promise<string> {
  const metadata = { namespace: "shop", name: "data", uid: claimUid };
  const claim = { metadata, spec: { resources: { requests: { storage: "1Gi" } } } };
  const path = join(parent, type.directoryName("pvc-1", metadata));
  mkdirSync(join(path, "rows"), { recursive: true });
  const volume = volumeFor(claim, storageClass, on, path, type);
  await api.create(persistentVolumes, {
    ...volume,
    // As in 0.8.0. provisioner.test.ts has volumes with the finalizer.
    metadata: { ...volume.metadata, name: "pvc-1", finalizers: undefined },
    status: { phase },
  });
  return path;
}

/** Creates the PVC `data`, with its PV. Returns the directory. */
async function createBoundClaim(
  storage: string,
  { status = { phase: "Bound", capacity: { storage: "1Gi" } } as Claim["status"], on = node } = {},
): Promise<string> {
  const { metadata } = await api.create<Claim>(claims, {
    metadata: { name: "data" },
    spec: { volumeName: "pvc-1", resources: { requests: { storage } } },
    status,
  });
  return createVolume("Bound", { claimUid: metadata.uid, on });
}

const volumes = (): Volume[] => api.all(persistentVolumes);
const modeOf = (path: string): number => statSync(path).mode & 0o777;

/** Fails the first such write to a PV. */
function failOnce(verb: string, error: Error): void {
  api.beforeWrite = (actual, { resource }) => {
    if (actual !== verb || resource !== "persistentvolumes") return;
    api.beforeWrite = undefined;
    throw error;
  };
}

test.each([
  ["makes its own directory private", 0o700, localVolumes],
  ["leaves the mode of local-path's directory", 0o755, localPathVolumes],
])("the provisioner %s", async (_, mode, type) => {
  mkdirSync(root, { recursive: true });
  chmodSync(root, 0o755);
  await start(type);
  expect(modeOf(root)).toBe(mode);
  await createClaim("data");
  await settle();
  expect([modeOf(root), volumes().length]).toEqual([mode, 1]);
});

test("a PVC gets a directory below a private one, a quota, a PV and an event", async () => {
  await start();
  expect(existsSync(root)).toBe(false);
  const claim = await createClaim("data");
  await settle();
  const name = `pvc-${claim.metadata.uid}`;
  const path = join(root, name);
  expect([modeOf(root), modeOf(path)]).toEqual([0o700, 0o777]);
  expect(setQuota.mock.calls).toEqual([[path, quotaProjectId(name), GIB]]);
  expect(volumes().map(({ spec }) => spec)).toEqual([
    volumeFor(claim, storageClass, node, path).spec,
  ]);
  expect(eventsOf("data")).toEqual([
    `Normal ProvisioningSucceeded: Successfully provisioned volume ${name}`,
  ]);
  expect(volumes()[0]!.metadata.annotations).not.toContainKey("kubun.dev/path");
});

test("a PVC that is synced again before it is bound keeps its one volume", async () => {
  await start();
  await createClaim("data");
  await settle();
  await api.patch({ ...claims, name: "data" }, "merge", { metadata: { labels: { a: "b" } } });
  await settle();
  expect(volumes()).toHaveLength(1);
  expect(api.all(coreEvents).map(({ count }) => count)).not.toContain(2);
});

test.each([new Error("no quotas"), "no quotas"])(
  "a volume is provisioned although its quota fails with %p",
  async (thrown) => {
    setQuota.mockImplementation(() => {
      throw thrown;
    });
    await start();
    await createClaim("data");
    await settle();
    expect(eventsOf("data")).toEqual([
      expect.stringContaining("ProvisioningSucceeded"),
      "Normal SizeNotEnforced: The volume's size is not enforced, so it can fill the disk: no quotas",
    ]);
    expect(errors.splice(0)).toEqual(["Failed to set the volume's disk quota"]);
  },
);

test("a refused PVC gets an event, and neither a directory nor a PV", async () => {
  await start();
  await createClaim("data", localVolumes, { selector: {} });
  await settle();
  expect(eventsOf("data")).toEqual([
    'Warning ProvisioningFailed: failed to provision volume with StorageClass "standard": claim Selector is not supported',
  ]);
  expect([existsSync(root), volumes()]).toEqual([false, []]);
});

test("the creation of a PV is retried, and reported only when it succeeds", async () => {
  await start();
  failOnce("create", new Error("unavailable"));
  await createClaim("data");
  await untilTrue(() => volumes().length === 1);
  expect(errors.splice(0)).toEqual(["unavailable"]);
});

test("PVCs of local-path wait until it has a directory, and get no quota", async () => {
  await start();
  const { metadata } = await createClaim("data", localPathVolumes);
  await settle();
  provisioner.setLocalPathRoots(undefined, [otherRoot]);
  await settle();
  expect(volumes()).toEqual([]);

  provisioner.setLocalPathRoots(otherRoot, [otherRoot]);
  await settle();
  const path = join(otherRoot, `pvc-${metadata.uid}_shop_data`);
  expect(volumes()).toMatchObject([{ spec: { hostPath: { path }, nodeAffinity: {} } }]);
  expect(volumes()[0]!.metadata.annotations).not.toContainKey("kubun.dev/path");
  expect([modeOf(path), setQuota.mock.calls]).toEqual([0o777, []]);
});

test("a node creates only the directory of a shared volume", async () => {
  await start();
  provisioner.setLocalPathRoots(otherRoot, [otherRoot], true);
  const { metadata } = await createClaim("data", sharedPathVolumes);
  await settle();
  expect(modeOf(join(otherRoot, `pvc-${metadata.uid}_shop_data`))).toBe(0o777);
  expect(volumes()).toEqual([]);
});

test("the provisioner of shared volumes creates and deletes their PVs", async () => {
  await start(sharedPathVolumes);
  const released = await createVolume("Released", { type: sharedPathVolumes });
  const { metadata } = await createClaim("new");
  await settle();
  expect(volumes().map((volume) => volume.metadata.name)).toEqual([`pvc-${metadata.uid}`]);
  expect(existsSync(released)).toBe(false);
});

test.each([
  ["a volume of its own", false, localPathVolumes, 0],
  ["a volume of its own from before the files were shared", true, localPathVolumes, 0],
  ["a volume from when the files were shared", false, sharedPathVolumes, 0],
  ["only the directory of a shared volume", true, sharedPathVolumes, 1],
])("once it knows local-path's directories, a node deletes %s", async (_, isShared, type, left) => {
  await start();
  const path = await createVolume("Released", { type, parent: otherRoot });
  await settle();
  expect(existsSync(path)).toBe(true);
  provisioner.setLocalPathRoots(undefined, [join(dir, "unused"), otherRoot], isShared);
  await settle();
  expect([existsSync(path), existsSync(otherRoot), volumes().length]).toEqual([false, true, left]);
});

test("a released volume loses its quota, then its data, and last its PV", async () => {
  const path = await createVolume("Released");
  const { uid } = volumes()[0]!.metadata;
  const hadData: boolean[] = [];
  setQuota.mockImplementation(() => void hadData.push(existsSync(path)));
  api.beforeWrite = (verb, { name }) => {
    if (verb === "delete" && name === "pvc-1") hadData.push(existsSync(path));
  };
  const deletions = spyOn(api, "delete");
  await start();
  await settle();
  expect([hadData, volumes()]).toEqual([[true, false], []]);
  expect(setQuota.mock.calls).toEqual([[path, quotaProjectId("pvc-1"), 0]]);
  expect(deletions.mock.calls[0]![1]).toEqual({ preconditions: { uid } });
});

test("the deletion of a PV is retried after its data is gone", async () => {
  await createVolume("Released");
  failOnce("delete", new Error("unavailable"));
  await start();
  await untilTrue(() => volumes().length === 0);
  expect(errors.splice(0)).toEqual(["unavailable"]);
  expect(setQuota).toHaveBeenCalledTimes(1);
});

test("a PV that another client has just deleted is no failure", async () => {
  const path = await createVolume("Released");
  failOnce("delete", notFound(persistentVolumes, "pvc-1"));
  await start();
  await settle();
  expect([existsSync(path), errors]).toEqual([false, []]);
});

/** Releases and deletes the PV in one step, as happens to one that was deleted before its PVC. */
async function deleteOnRelease(patch: object = {}): Promise<void> {
  const target = { ...persistentVolumes, name: "pvc-1" };
  await Promise.all([
    api.patch({ ...target, subresource: "status" }, "merge", { status: { phase: "Released" } }),
    api.patch(target, "merge", patch),
    api.delete(target),
  ]);
}

test("the data of a PV that vanishes on its release is deleted, also if a new PVC has the name", async () => {
  const path = await createVolume("Bound");
  await start();
  await api.create(claims, { metadata: { name: "data" }, spec: { volumeName: "pvc-2" } });
  await settle();
  await deleteOnRelease();
  await settle();
  expect(existsSync(path)).toBe(false);
  expect(setQuota.mock.calls).toEqual([[path, quotaProjectId("pvc-1"), 0]]);
});

test("the data of a vanished PV without a claimRef is deleted, and no PVC is asked for", async () => {
  const path = await createVolume("Bound");
  await start();
  await settle();
  const gets = spyOn(api, "get");
  await deleteOnRelease({ spec: { claimRef: null } });
  await settle();
  expect(existsSync(path)).toBe(false);
  expect(gets.mock.calls.map(([{ resource }]) => resource)).not.toContain(claims.resource);
});

test("a PV that vanishes again while its data is being deleted is cleaned up once", async () => {
  const path = await createVolume("Bound");
  const [{ metadata, spec }] = volumes() as [Volume];
  const responds = Promise.withResolvers<void>();
  await start();
  await settle();
  using check = spyOn(remoteMounts, "checkMountResponsive").mockReturnValue(responds.promise);
  await deleteOnRelease();
  await untilTrue(() => check.mock.calls.length > 0);
  const { name, annotations } = metadata;
  await api.create(persistentVolumes, { metadata: { name, annotations }, spec });
  await deleteOnRelease();
  await api.idle();
  responds.resolve();
  await settle();
  expect([existsSync(path), check.mock.calls.length, errors]).toEqual([false, 1, []]);
});

test.each<[string, () => Promise<unknown>]>([
  ["was still bound", () => api.delete({ ...persistentVolumes, name: "pvc-1" })],
  ["was retained", () => deleteOnRelease({ spec: { persistentVolumeReclaimPolicy: "Retain" } })],
  ["was another provisioner's", () => deleteOnRelease({ metadata: { annotations: null } })],
  [
    "has been created again",
    () => {
      const [bound] = volumes();
      setLiveVolume(bound);
      return deleteOnRelease();
    },
  ],
  [
    "is named by its PVC",
    async () => {
      await api.create(claims, { metadata: { name: "data" }, spec: { volumeName: "pvc-1" } });
      await deleteOnRelease();
    },
  ],
])("a deleted PV keeps its data if it %s", async (_, remove) => {
  const path = await createVolume("Bound");
  await start();
  await settle();
  await remove();
  await settle();
  expect([existsSync(path), volumes()]).toEqual([true, []]);
});

test("a PV that vanished while the watch was broken keeps its data, as it may be retained", async () => {
  const path = await createVolume("Released");
  const [released] = volumes();
  const retained = { ...released!.spec, persistentVolumeReclaimPolicy: "Retain" } as const;
  setLiveVolume({ ...released!, spec: retained });
  const isBroken = Promise.withResolvers<void>();
  const watch = api.watch.bind(api);
  api.watch = async function* <T>(...args: Parameters<typeof watch>) {
    if (args[0].resource !== persistentVolumes.resource) return yield* watch<T>(...args);
    api.watch = watch;
    await isBroken.promise;
    throw gone("too old resource version");
  };
  await start();
  await settle();
  await api.delete({ ...persistentVolumes, name: "pvc-1" });
  setLiveVolume(undefined);
  const lists = spyOn(api, "list");
  isBroken.resolve();
  await untilTrue(() => provisioner.notReady() === undefined && lists.mock.calls.length > 0);
  await settle();
  expect(existsSync(path)).toBe(true);
});

/** Makes the provisioner's cache stale: only a GET returns this PV. */
function setLiveVolume(live: Volume | undefined): void {
  const get = api.get.bind(api);
  api.get = async <T>(target: Parameters<typeof get>[0]) => {
    if (target.name !== "pvc-1") return get<T>(target);
    if (!live) throw notFound(persistentVolumes, "pvc-1");
    return live as T;
  };
}

test.each<[string, (cached: Volume) => Volume | undefined]>([
  ["is gone", () => undefined],
  ["was recreated", (pv) => ({ ...pv, metadata: { ...pv.metadata, uid: "new" } })],
  ["is bound again", (pv) => ({ ...pv, status: { phase: "Bound" } })],
  [
    "is retained",
    (pv) => ({ ...pv, spec: { ...pv.spec, persistentVolumeReclaimPolicy: "Retain" } }),
  ],
  [
    "was given to another PVC",
    (pv) => {
      const { namespace, name, uid } = api.all(persistentVolumeClaims)[0]!.metadata;
      return { ...pv, spec: { ...pv.spec, claimRef: { namespace, name, uid } } };
    },
  ],
])("a PV that is released in the cache keeps its data if it %s", async (_, liveOf) => {
  await createClaim("heir", localVolumes, { volumeName: "pvc-1" });
  const path = await createVolume("Released");
  setLiveVolume(liveOf(volumes()[0]!));
  await start();
  await settle();
  expect([existsSync(path), volumes().length]).toEqual([true, 1]);
});

test("a claimRef that has just changed does not redirect the deletion", async () => {
  const path = await createVolume("Released", { type: localPathVolumes });
  const theirs = join(dir, "node/theirs");
  mkdirSync(theirs);
  const cached = volumes()[0]!;
  const claimRef = { ...cached.spec.claimRef, name: "x/../../theirs" };
  setLiveVolume({ ...cached, spec: { ...cached.spec, claimRef } });
  await start(localPathVolumes);
  await settle();
  expect([existsSync(path), existsSync(theirs)]).toEqual([false, true]);
});

test("another provisioner's PV is left alone, also before the node has registered", async () => {
  await api.delete({ ...nodes, name: "one" });
  const path = await createVolume("Released", { type: localPathVolumes });
  await start();
  await settle();
  expect([existsSync(path), errors]).toEqual([true, []]);
});

test("a volume on a mount that does not respond is not touched", async () => {
  const path = await createVolume("Released");
  using check = spyOn(remoteMounts, "checkMountResponsive").mockImplementation(() =>
    Promise.reject(new Error("no response")),
  );
  await start();
  await untilTrue(() => errors.length > 0);
  await provisioner.stop();
  expect(errors.splice(0)).toContain("no response");
  expect(check).toHaveBeenCalledWith(path);
  expect([existsSync(path), volumes().length]).toEqual([true, 1]);
});

/** Delays the lists of a resource until the returned function is called. */
function holdList(resource: string): () => void {
  const listed = Promise.withResolvers<void>();
  const list = api.list.bind(api);
  api.list = async (target, options) => {
    if (target.resource === resource) await listed.promise;
    return list(target, options);
  };
  return listed.resolve;
}

test("a PVC that is deleted before its turn gets no volume", async () => {
  await createClaim("data", localVolumes);
  const releaseList = holdList(persistentVolumes.resource);
  await start();
  await api.idle();
  await api.delete({ ...claims, name: "data" });
  await api.idle();
  releaseList();
  await settle();
  expect([volumes(), errors]).toEqual([[], []]);
});

test("the provisioner is not ready, and deletes nothing, until it knows all PVCs", async () => {
  const path = await createBoundClaim("1Gi");
  await api.patch({ ...persistentVolumes, name: "pvc-1", subresource: "status" }, "merge", {
    status: { phase: "Released" },
  });
  const releaseList = holdList(claims.resource);
  await start();
  await api.idle();
  const reason = provisioner.notReady();
  releaseList();
  await settle();
  expect([reason, provisioner.notReady()]).toEqual([
    "waiting for the PVC cache to sync",
    undefined,
  ]);
  expect(existsSync(path)).toBe(true);
});

test("a PV is annotated with its path once after the data directory has moved", async () => {
  await createVolume("Bound", { parent: join(dir, "before/node/volumes") });
  const patches = spyOn(api, "patch");
  await start();
  await settle();
  expect(volumes()[0]!.metadata.annotations?.["kubun.dev/path"]).toBe(join(root, "pvc-1"));
  expect(patches).toHaveBeenCalledTimes(1);
});

const capacities = () =>
  [volumes()[0]!.spec, api.all(persistentVolumeClaims)[0]!.status].map(
    (holder) => holder?.capacity?.storage,
  );

test("an expanded PVC gets its quota, then the PV's capacity, and last its own", async () => {
  const path = await createBoundClaim("3Gi");
  await start();
  await settle();
  expect(setQuota).toHaveBeenCalledWith(path, quotaProjectId("pvc-1"), 3 * GIB);
  expect(capacities()).toEqual(["3Gi", "3Gi"]);
  const patched = api.writes.filter(({ verb }) => verb === "patch");
  expect(patched.map(({ target }) => [target.name, target.subresource])).toEqual([
    ["pvc-1", undefined],
    ["data", "status"],
  ]);
});

test("a PVC whose status is behind its PV gets only the status", async () => {
  await createBoundClaim("1Gi", { status: { phase: "Bound", capacity: { storage: "1Mi" } } });
  await start();
  await settle();
  expect([capacities(), setQuota.mock.calls]).toEqual([["1Gi", "1Gi"], []]);
});

test.each<[string, Parameters<typeof createBoundClaim>]>([
  ["has its size", ["1Gi"]],
  ["asks for less", ["1Mi"]],
  ["is not bound yet", ["3Gi", { status: { phase: "Pending" } }]],
  ["is on another node", ["3Gi", { on: { metadata: { name: "two" }, spec: {} } }]],
])("a PVC that %s is not resized", async (_, args) => {
  await createBoundClaim(...args);
  const patches = spyOn(api, "patch");
  await start();
  await settle();
  expect([patches.mock.calls, setQuota.mock.calls]).toEqual([[], []]);
});

test("a bound PVC whose PV is missing is left alone", async () => {
  await createBoundClaim("3Gi");
  await api.delete({ ...persistentVolumes, name: "pvc-1" });
  await start();
  await settle();
  expect([errors, setQuota.mock.calls]).toEqual([[], []]);
});

test.each(["persistentvolumes", "events"])(
  "stop waits for a write to %s, and ends the watches",
  async (resource) => {
    const begun = Promise.withResolvers<void>();
    const written = Promise.withResolvers<void>();
    const create = api.create.bind(api);
    api.create = async (target, object) => {
      if (target.resource === resource) {
        begun.resolve();
        await written.promise;
      }
      return create(target, object);
    };
    const watches = spyOn(api, "watch");
    await start();
    await createClaim("data");
    await begun.promise;
    const onStopped = mock();
    const stopped = provisioner.stop().then(onStopped);
    await api.idle();
    const hadStopped = onStopped.mock.calls.length > 0;
    written.resolve();
    await stopped;
    expect(hadStopped).toBe(false);
    expect(watches.mock.calls.map(([, , signal]) => signal.aborted)).toEqual([true, true]);
  },
);

/** Starts with a volume that has no quota, on a disk with quotas. */
async function startWithCopy(used: number): Promise<{ path: string; project: number }> {
  let project = 0;
  readQuota.mockImplementation(() => ({ project, limit: 0, used }));
  using _ = spyOn(projectQuota, "assignTreeToProject").mockImplementation(async (_path, id) => {
    project = id;
  });
  const path = await createVolume("Bound");
  await start();
  await untilTrue(() => project !== 0);
  await settle();
  return { path, project };
}

test("a restored volume gets a quota that it does not share with its original", async () => {
  const { path, project } = await startWithCopy(GIB / 2);
  expect(project).not.toBe(quotaProjectId("pvc-1"));
  expect(setQuota).toHaveBeenCalledWith(path, project, GIB);
});

test("a restored volume that is already larger than its size gets an event, and no quota", async () => {
  await startWithCopy(2 * GIB);
  expect(setQuota).not.toHaveBeenCalled();
  expect(eventsOf("data")[0]).toEndWith("it already holds more; expand the PVC");
});
