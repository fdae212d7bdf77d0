// @needs linux
import { afterEach, beforeEach, describe, expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join, relative } from "node:path";
import { setImmediate as turn } from "node:timers/promises";
import type * as core from "../../api/gen/core/v1.ts";
import * as mount from "../../platform/linux/mount.ts";
import * as remoteMounts from "../../platform/linux/remote-mounts.ts";
import * as scan from "../../platform/scan.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { metrics } from "../model/metrics.ts";
import { HeldDevices } from "./block-devices.ts";
import { persistentVolumeClaim } from "./claim.ts";
import { podDir, removePodDir, VolumeManager, type VolumeOptions } from "./manager.ts";
import { ClaimError, MAX_PERIODIC_WAIT, type MountPlugin, NodeAffinityError } from "./plugin.ts";

let root: string;
let clock: SimulatedClock;
/** The calls to the kubelet's other parts, and what a test's plugin adds. */
let calls: string[];
beforeEach(() => {
  root = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "kubun-volumes-")));
  clock = new SimulatedClock();
  calls = [];
});
afterEach(() => fs.rmSync(root, { recursive: true }));

function write(path: string): string {
  fs.mkdirSync(dirname(join(root, path)), { recursive: true });
  fs.writeFileSync(join(root, path), "");
  return join(root, path);
}

const exists = (path: string): boolean => fs.existsSync(join(root, path));
const record = (name: string) => async (): Promise<void> => void calls.push(name);

const podOf = (uid: string, spec: Partial<core.PodSpec> = {}): core.Pod =>
  ({ metadata: { uid, namespace: "ns" }, spec: { containers: [], ...spec } }) as core.Pod;

const pod = podOf("u");
const inline = (name: string) => ({ name, nfs: { server: "s", path: "/" } });
const claimed = (name: string, readOnly = false, claimName = "pv") => ({
  name,
  persistentVolumeClaim: { claimName, readOnly },
});

interface Setup extends Partial<VolumeOptions> {
  /** Each PVC is bound to a PersistentVolume of its name, with this spec. */
  pv?: object;
}

function managerOf(plugin: Partial<MountPlugin> = {}, { pv, ...options }: Setup = {}) {
  return new VolumeManager({
    rootDir: root,
    plugins: [persistentVolumeClaim, { type: "nfs", dirName: "nfs", async setUp() {}, ...plugin }],
    claim: async (_: string, volumeName: string) => ({
      metadata: { uid: "c" },
      spec: { volumeName },
      status: { phase: "Bound" },
    }),
    persistentVolume: async (name: string) => ({
      metadata: { name, annotations: { "pv.beta.kubernetes.io/gid": name } },
      spec: { claimRef: { uid: "c" }, ...(pv ?? { nfs: {} }) },
    }),
    node: async () => ({ metadata: {} }),
    csi: { clock },
    tokens: { forget() {} },
    ...options,
  } as unknown as VolumeOptions);
}

const stats = {
  add: (uid: string, name: string) => calls.push(`measure ${uid} ${name}`),
  forget: (uid: string) => calls.push(`forget ${uid}`),
  stop: record("stop"),
} as unknown as VolumeOptions["stats"];

/** A plugin's call that lasts until the test ends it. */
function slowCall() {
  const begun = Promise.withResolvers<void>();
  const ended = Promise.withResolvers<void>();
  const call = (): Promise<void> => {
    begun.resolve();
    return ended.promise;
  };
  return { call, begun: begun.promise, end: ended.resolve, fail: ended.reject };
}

describe("a claim", () => {
  async function mountsFor(...volumes: core.Volume[]): Promise<string[]> {
    const manager = managerOf({
      async setUp(_, { readOnly }) {
        calls.push(readOnly ? "mount ro" : "mount rw");
        await turn();
        calls.push("done");
      },
    });
    const user = podOf("u", { volumes: [...volumes, claimed("other", false, "other")] });
    await Promise.all(volumes.map((volume) => manager.setUp(user, volume)));
    return calls;
  }

  test("that is read-only is mounted so", async () => {
    expect(await mountsFor(claimed("a", true))).toEqual(["mount ro", "done"]);
  });

  test("is set up for one volume at a time, and writable if one of them is (kubernetes#122140)", async () => {
    const mounts = await mountsFor(claimed("a", true), claimed("b"));
    expect(mounts).toEqual(["mount rw", "done", "mount rw", "done"]);
  });

  test("alone decides whether its plugin mounts read-only", async () => {
    const manager = managerOf({ setUp: async (_, { readOnly }) => void calls.push(`${readOnly}`) });
    for (const volume of [inline("a"), claimed("b")]) await manager.setUp(pod, volume);
    expect(calls).toEqual(["undefined", "false"]);
  });

  test("that is deleted is mounted only while it is protected", async () => {
    const setUp = (finalizers: string[]): Promise<void> => {
      const found = {
        metadata: { uid: "c", deletionTimestamp: "2026-01-01T00:00:00Z", finalizers },
        spec: { volumeName: "pv" },
        status: { phase: "Bound" },
      } as core.PersistentVolumeClaim;
      return managerOf({}, { claim: async () => found }).setUp(pod, claimed("a"));
    };
    await setUp(["kubernetes.io/pvc-protection"]);
    await expect(setUp([])).rejects.toThrow("is being deleted");
    await expect(setUp([])).rejects.toBeInstanceOf(ClaimError);
  });

  test("of another node, or of the wrong volumeMode, is refused", async () => {
    const nodeAffinity = { required: { nodeSelectorTerms: [{}] } };
    const elsewhere = managerOf({}, { pv: { nodeAffinity } });
    await expect(elsewhere.setUp(pod, claimed("a"))).rejects.toBeInstanceOf(NodeAffinityError);
    const containers = [{ name: "c", volumeDevices: [{ name: "a", devicePath: "/dev/a" }] }];
    await expect(managerOf().setUp(podOf("u", { containers }), claimed("a"))).rejects.toThrow(
      "has volumeMode Filesystem, but is specified in volumeDevices",
    );
  });

  test("adds its volume's group, unless the pod has it", async () => {
    const manager = managerOf();
    const user = podOf("u", { securityContext: { supplementalGroups: [8] } });
    for (const gid of ["7", "8", "staff"]) await manager.setUp(user, claimed(gid, false, gid));
    expect(manager.groupsOf(user)).toEqual([7]);
  });

  test.each(["setUp", "refresh"] as const)(
    "with ReadWriteOncePod is not mounted for a second pod after the first's %s",
    async (method) => {
      const pv = { nfs: {}, accessModes: ["ReadWriteOncePod"] };
      const manager = managerOf({ setUp: record("mount") }, { pv });
      await manager[method](pod, claimed("a"));
      calls = [];
      await expect(manager.setUp(podOf("second"), claimed("a"))).rejects.toThrow("already in use");
      expect(calls).toEqual([]);
      await manager.tearDown("u", true);
      await manager.setUp(podOf("second"), claimed("a"));
      expect(calls).toEqual(["mount"]);
    },
  );

  test.each(["setUp", "refresh"] as const)(
    "of a local volume records its user at %s, with this node's directory",
    async (method) => {
      const own = dirname(write("own/file"));
      const paths = { toPerNodePath: () => own } as unknown as VolumeOptions["paths"];
      const plugin = { type: "hostPath", path: () => root } as const;
      const manager = managerOf(plugin, { pv: { local: { path: root } }, paths });
      await manager[method](pod, claimed("a"));
      expect(fs.readFileSync(join(root, "pods/u/local-volumes/a"), "utf8")).toBe(own);
      expect(manager.volume(pod, "a")).toMatchObject({ path: own, specPath: root });
    },
  );

  test("of a local volume that its plugin mounts records the source, not the mount", async () => {
    const manager = managerOf({ type: "hostPath" }, { pv: { local: { path: root } } });
    await manager.setUp(pod, claimed("a"));
    expect(fs.readFileSync(join(root, "pods/u/local-volumes/a"), "utf8")).toBe(root);
  });
});

test.each<[string, core.Volume, Partial<MountPlugin>, string, boolean]>([
  ["an inline volume", inline("a"), {}, "a", false],
  ["a read-only source", { name: "a", nfs: { ...inline("a").nfs, readOnly: true } }, {}, "a", true],
  ["a projected volume", inline("a"), { isProjected: true }, "a", true],
  ["a read-only claim", claimed("a", true), { mountSubdirectory: "mount" }, "pv/mount", true],
  ["a volume without a source", { name: "a", nfs: undefined }, { type: "emptyDir" }, "a", false],
])("%s has upstream's path and mode", async (_, volume, plugin, path, readOnly) => {
  const manager = managerOf(plugin);
  await manager.setUp(pod, volume);
  expect(manager.volume(pod, "a")).toMatchObject({
    path: join(root, "pods/u/volumes/kubernetes.io~nfs", path),
    persistentVolume: volume.persistentVolumeClaim?.claimName,
    readOnly,
    block: false,
  });
});

test("a volume counts as set up only after its plugin has succeeded", async () => {
  using observe = spyOn(metrics.storage, "observe");
  let now = 1000;
  using _ = spyOn(performance, "now").mockImplementation(() => now);
  const manager = managerOf(
    {
      async setUp(_, { name }) {
        now += 2000;
        if (name === "bad") throw new Error("refused");
      },
    },
    { stats },
  );
  await manager.setUp(pod, inline("good"));
  await expect(manager.setUp(pod, inline("bad"))).rejects.toThrow("refused");
  await expect(manager.setUp(pod, { name: "c", image: {} })).rejects.toThrow("type image are not");
  expect(() => manager.volume(pod, "bad")).toThrow('volume "bad" is not set up');
  const name = "kubernetes.io/nfs";
  expect(manager.inventory()).toEqual({ desired: [name, name], actual: [name] });
  expect(observe.mock.calls).toMatchObject([
    [2, { status: "success" }],
    [2, { status: "fail-unknown" }],
  ]);
  await manager.close();
  expect(calls).toEqual(["measure u good", "stop"]);
});

test.each([
  [true, ["mount", "mount"]],
  [false, []],
])("a refresh sets up only a projected volume: %p", async (isProjected, expected) => {
  const manager = managerOf({ isProjected, setUp: record("mount") });
  await manager.refresh(pod, inline("a"));
  await manager.refresh(pod, inline("a"));
  expect([calls, manager.volume(pod, "a").isProjected]).toEqual([expected, isProjected]);
});

test("an unresponsive file server stops a container's start, but not a driver's repair", async () => {
  const driven = managerOf({ tearDown: record("unmount") });
  using _ = spyOn(remoteMounts, "checkMountResponsive").mockRejectedValue(new Error("no answer"));
  await expect(managerOf().setUp(pod, inline("a"))).rejects.toThrow("no answer");
  await driven.setUp(pod, inline("a"));
  const volumeMounts = ["unknown", "a"].map((name) => ({ name, mountPath: "/" }));
  await expect(driven.checkMountsResponsive(pod, { name: "c", volumeMounts })).rejects.toThrow(
    'volume "a": no answer',
  );
});

describe("a raw block device", () => {
  const isOpen = (path: string): boolean =>
    fs.readdirSync("/proc/self/fd").some((fd) => {
      const link = `/proc/self/fd/${fd}`;
      return fs.existsSync(link) && fs.readlinkSync(link) === path;
    });

  function deviceManager(plugin: Partial<MountPlugin> = {}, volumeMode = "Block") {
    const path = write("device");
    const pv = { local: { path }, volumeMode };
    const manager = managerOf({ type: "hostPath", path: () => path, ...plugin }, { pv, stats });
    return { manager, path };
  }

  test("is held open from its setup until the teardown or the kubelet's end", async () => {
    const { manager, path } = deviceManager({ remount: record("remount") });
    for (const end of [() => manager.tearDown("u", false), () => manager.close()]) {
      await manager.setUp(pod, claimed("a"));
      expect([isOpen(path), exists("pods/u/local-volumes")]).toEqual([true, false]);
      await end();
      expect(isOpen(path)).toBe(false);
    }
  });

  test("of an earlier kubelet is held at once, or after its remount if it needs one", async () => {
    for (const plugin of [{}, { remount: record("remount"), reconcile: record("reconcile") }]) {
      const { manager, path } = deviceManager(plugin);
      await manager.refresh(pod, claimed("a"));
      expect(isOpen(path)).toBe(!plugin.remount);
      expect(await manager.reconcile()).toEqual([]);
      expect(isOpen(path)).toBe(true);
      await manager.close();
    }
  });

  test("is the only volume that is held", async () => {
    const { manager, path } = deviceManager({}, "Filesystem");
    await manager.setUp(pod, claimed("a"));
    expect(isOpen(path)).toBe(false);
  });

  test("is not measured if its pod is torn down while it is being opened", async () => {
    const { manager } = deviceManager();
    const hold = slowCall();
    using _ = spyOn(HeldDevices.prototype, "hold").mockImplementation(hold.call);
    const setUp = manager.setUp(pod, claimed("a"));
    await hold.begun;
    await manager.tearDown("u", false);
    hold.end();
    await setUp;
    expect(calls).toEqual(["forget u"]);
  });
});

describe("periodic work", () => {
  test("remounts only an earlier kubelet's volume, until that succeeds", async () => {
    const failure = new Error("no driver");
    let failures = 1;
    const manager = managerOf({
      async remount(_, { name }) {
        calls.push(`remount ${name}`);
        if (failures-- > 0) throw failure;
      },
      reconcile: async (_, { name }) => void calls.push(name),
      releaseUnused: () => record("release")().then(() => Promise.reject(new Error("busy"))),
    });
    await manager.setUp(pod, inline("new"));
    for (const name of ["new", "old"]) await manager.refresh(pod, inline(name));
    for (const [errors, expected] of [
      [[[pod, failure]], "new,remount old,release"],
      [[], "new,remount old,old,release"],
      [[], "new,old,release"],
    ] as const) {
      expect<unknown>(await manager.reconcile()).toEqual(errors);
      expect(calls.splice(0).join()).toBe(expected);
    }
  });

  test("goes past a driver that hangs, and reports its error later", async () => {
    const slow = slowCall();
    const manager = managerOf({ reconcile: () => record("reconcile")().then(slow.call) });
    await manager.setUp(pod, inline("a"));
    const first = manager.reconcile();
    await slow.begun;
    clock.advance(MAX_PERIODIC_WAIT);
    expect(await first).toEqual([]);
    expect(await manager.reconcile()).toEqual([]);
    slow.fail("late");
    await turn();
    expect(calls).toEqual(["reconcile"]);
    expect((await manager.reconcile())[0]).toEqual([pod, "late"]);
  });
});

test("the next renewal is that of the first token or certificate", () => {
  const due = (token?: number, certificate?: number): number | undefined =>
    managerOf({}, {
      tokens: { nextRenewalTime: () => token },
      certificates: { nextRenewalTime: () => certificate },
    } as unknown as Setup).nextRenewalTime("u");
  expect([due(5, 3), due(5), due()]).toEqual([3, 5, undefined]);
});

describe("a teardown", () => {
  const NFS = "pods/u/volumes/kubernetes.io~nfs";

  test("fails with an unmount and keeps the volume's files, but not for a foreign file", async () => {
    let busy = "a";
    const manager = managerOf({
      async tearDown(path) {
        calls.push(basename(path));
        if (basename(path) === busy) throw new Error("target is busy");
        await turn();
        calls.push("done");
      },
    });
    for (const file of ["a/data", "b/data", "notes.txt"]) write(`${NFS}/${file}`);
    for (const keepPodDir of [true, false]) {
      await expect(
        manager.tearDown("u", keepPodDir).catch(() => calls.splice(0).sort()),
      ).resolves.toEqual(["a", "b", "done"]);
      expect(exists(`${NFS}/a/data`)).toBe(true);
    }
    busy = "";
    await manager.tearDown("u", false);
    expect(exists("pods/u")).toBe(false);
  });

  test.each([true, false])(
    "unmounts subPaths, then volumes, then the rest, and only then deletes (keepPodDir: %p)",
    async (keepPodDir) => {
      const subPath = "pods/u/volume-subpaths/a";
      const data = `${NFS}/a/mount/data`;
      const device = "plugins/kubernetes.io~local-volume/volumeDevices/pv/u";
      for (const file of [subPath, data, device, "pods/u/containers/message"]) write(file);
      const step = (path: string): number =>
        calls.push(`${relative(root, path)} ${[subPath, data].filter(exists).length}`);
      using _ = spyOn(mount, "detachAllUnder").mockImplementation(step);
      using _device = spyOn(mount, "detachMount").mockImplementation(step as never);
      const tearDown = async (path: string): Promise<void> => void step(path);
      await managerOf({ mountSubdirectory: "mount", tearDown }).tearDown("u", keepPodDir);
      expect(calls).toEqual([
        `${device} 2`,
        "pods/u/volume-subpaths 2",
        `${NFS}/a/mount 1`,
        "pods/u 1",
      ]);
      expect([exists("pods/u/containers/message"), exists(data)]).toEqual([keepPodDir, false]);
    },
  );

  test("of a pod without a driver's volumes unmounts once", async () => {
    using detach = spyOn(mount, "detachAllUnder");
    await managerOf({ tearDown: record("unmount") }).tearDown("u", true);
    expect(detach.mock.calls).toEqual([[join(root, "pods/u")]]);
  });

  test("forgets the pod's volumes and credentials", async () => {
    const credentials = {
      tokens: { forget: record("tokens") },
      certificates: { forget: record("certificates") },
    } as unknown as Setup;
    const manager = managerOf({}, { stats, ...credentials });
    await manager.setUp(pod, inline("a"));
    write(`${NFS}/a/data`);
    await manager.tearDown("u", true);
    expect(calls).toEqual(["measure u a", "forget u", "tokens", "certificates"]);
    expect(manager.inventory()).toEqual({ desired: [], actual: [] });
  });

  test("waits for a driver's mount in progress, and unmounts it", async () => {
    const slow = slowCall();
    const manager = managerOf(
      { setUp: slow.call, tearDown: record("unmount") },
      { tokens: { forget: record("tokens") } as never },
    );
    const setUp = manager.setUp(pod, inline("a"));
    await slow.begun;
    const tearDown = manager.tearDown("u", false);
    await turn();
    expect(calls).toEqual([]);
    write(`${NFS}/a/data`);
    slow.end();
    await Promise.all([setUp, tearDown]);
    expect(calls).toEqual(["tokens", "unmount"]);
  });

  test("does not wait for another plugin, whose volume then does not count", async () => {
    const slow = slowCall();
    const manager = managerOf({ setUp: slow.call });
    const setUp = manager.setUp(pod, inline("a"));
    await slow.begun;
    await manager.tearDown("u", false);
    slow.end();
    await setUp;
    expect(manager.inventory().actual).toEqual([]);
  });

  test("cancels the mount of a claim that is still being read", async () => {
    const manager = managerOf({ setUp: record("mount") });
    await Promise.all([manager.setUp(pod, claimed("a")), manager.tearDown("u", false)]);
    expect(calls).toEqual([]);
  });

  test("removes a link in place of a pod's directory, and nothing behind it", async () => {
    using detach = spyOn(mount, "detachAllUnder");
    fs.mkdirSync(join(root, "pods"));
    fs.symlinkSync(dirname(write("other/data")), join(root, "pods/u"));
    await removePodDir(root, "u");
    expect([exists("pods/u"), exists("other/data"), detach.mock.calls]).toEqual([false, true, []]);
  });
});

test.each(["", ".", "..", "../u", "a b"])("the UID %p names no directory", (uid) => {
  expect(() => podDir(root, uid)).toThrow(`invalid pod UID "${uid}"`);
});

test("a directory that is no pod's is reported, and not listed for deletion", async () => {
  using report = spyOn(scan, "reportSkipped").mockReturnValue();
  for (const name of ["u", "lost+found"]) write(`pods/${name}/file`);
  expect(await managerOf().podUidsOnDisk()).toEqual(["u"]);
  expect(report.mock.calls.map(([path]) => path)).toEqual([join(root, "pods/lost+found")]);
});
