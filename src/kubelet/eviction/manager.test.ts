// @needs linux
import { afterAll, describe, expect, spyOn, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { FeatureGates } from "../../api/features/gates.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { SYSTEM_CLUSTER_CRITICAL } from "../../api/rules/well-known.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { logger } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import type { TerminationCause } from "../../pod/lifecycle.ts";
import { makePod } from "../../pod/testing.ts";
import type { Threshold } from "../model/thresholds.ts";
import * as machine from "../node/machine.ts";
import type { PodContext } from "../pod/context.ts";
import { EvictionManager, type EvictionOptions } from "./manager.ts";

const rootDir = mkdtempSync(`${tmpdir()}/kubun-eviction-`);
afterAll(() => rmSync(rootDir, { recursive: true }));

/** A threshold above any machine's memory, so that it is always met. */
const ENDLESS = "1000Pi";

function node(
  pods: coreV1.Pod[],
  thresholds: Threshold[],
  options: Partial<EvictionOptions> = {},
  context: object = {},
) {
  const clock = new SimulatedClock();
  const volumeStats = { of: () => new Map() };
  const [ended, warned, events]: [[string, TerminationCause][], string[], string[]] = [[], [], []];
  const manager = new EvictionManager({
    context: {
      cri: {
        image: { imageFsInfo: async () => ({ imageFilesystems: [] }) },
        runtime: { listContainerStats: async () => ({ stats: [] }) },
      },
      node: {
        rootDir,
        podLogsDir: rootDir,
        cgroupRoot: "/kubun-none",
        gates: new FeatureGates({}, DEFAULT_VERSION),
      },
      pleg: { get: () => ({ containers: [] }) },
      volumes: { podDir: () => rootDir },
      volumeStats,
      events: {
        event: (about: coreV1.ObjectReference, _: string, reason: string) =>
          void events.push(`${about.name} ${reason}`),
      },
      clock,
      ...context,
    } as unknown as PodContext,
    thresholds,
    pressureTransitionPeriod: 0,
    maxPodGracePeriodSeconds: 7,
    enforceStorageLimits: true,
    memoryForPods: 1,
    activePods: () => pods,
    killPod: async (pod, why) => void ended.push([pod.metadata.name!, why]),
    reclaimDisk: async () => void warned.push("reclaimed"),
    onConditionsChanged: () => void warned.push("changed"),
    warn: (reason, message) => void warned.push(`${reason}: ${message}`),
    log: logger("eviction-test"),
    ...options,
  });
  return { manager, ended, warned, events, clock, volumeStats };
}

const pod = (name: string, priority: number) =>
  makePod({ priority, terminationGracePeriodSeconds: 30 }, { name, uid: name });

test("memory pressure sets the condition and evicts pods one at a time, lowest priority first", async () => {
  const pods = [pod("critical", SYSTEM_CLUSTER_CRITICAL), pod("important", 10), pod("other", 0)];
  const { manager, ended, warned, events } = node(pods, [
    { signal: "memory.available", value: ENDLESS, gracePeriod: 0 },
  ]);
  await manager.synchronize();
  expect(manager.conditions).toEqual(["MemoryPressure"]);
  expect(warned).toEqual(["changed", "EvictionThresholdMet: Attempting to reclaim memory"]);
  expect(ended).toEqual([
    ["other", expect.objectContaining({ reason: "Evicted", grace: 1, disruption: true })],
  ]);
  expect(ended[0]![1].message).toStartWith(
    `The node was low on resource: memory. Threshold quantity: ${ENDLESS}, available: `,
  );
  expect(events).toEqual(["other Evicted"]);
});

test("a soft threshold allows a grace period, and disk pressure first reclaims unused data", async () => {
  const { manager, ended, warned } = node(
    [pod("a", 0)],
    [{ signal: "nodefs.available", value: ENDLESS, gracePeriod: 5000 }],
  );
  await manager.synchronize(0);
  expect(ended).toEqual([]);
  await manager.synchronize(5000);
  expect(warned).toEqual([
    "changed",
    "EvictionThresholdMet: Attempting to reclaim ephemeral-storage",
    "reclaimed",
  ]);
  expect(ended.map(([name, why]) => [name, why.grace])).toEqual([["a", 7]]);
  expect([...manager.evictions]).toEqual([["nodefs.available", 1]]);
});

test("the next pod is evicted only once the last one has freed its resources", async () => {
  const pods = [pod("a", 0), pod("b", 1)];
  const cleanup = Promise.withResolvers<void>();
  const killPod = (victim: coreV1.Pod): Promise<void> => {
    pods.splice(pods.indexOf(victim), 1);
    return cleanup.promise;
  };
  const hard: Threshold = { signal: "memory.available", value: ENDLESS, gracePeriod: 0 };
  const { manager, clock } = node(pods, [hard], { killPod });
  const pass = async (seconds: number): Promise<number> => {
    for (let i = 0; i < seconds; i++) {
      clock.advance(1000);
      await nextTurn();
    }
    return pods.length;
  };
  manager.start();
  expect(await pass(25)).toBe(1);
  cleanup.resolve();
  expect(await pass(3)).toBe(0);
  manager.stop();
});

test("critical pods are never evicted", async () => {
  const { manager, ended } = node(
    [pod("critical", SYSTEM_CLUSTER_CRITICAL)],
    [{ signal: "pid.available", value: ENDLESS, gracePeriod: 0 }],
  );
  await manager.synchronize();
  expect([manager.conditions, ended]).toEqual([["PIDPressure"], []]);
});

test("a slow scan delays the enforcement of a sizeLimit by at most 30 seconds", async () => {
  const limited = makePod({ volumes: [{ name: "v", emptyDir: { sizeLimit: "1Mi" } }] });
  const { manager, ended, clock, volumeStats } = node([limited], []);
  let bytes = 0;
  volumeStats.of = () => {
    clock.advance(15_000);
    return new Map([["v", { used: { bytes, inodes: 1 } }]]);
  };
  await manager.synchronize();
  bytes = 8 << 20;
  clock.advance(30_000);
  await manager.synchronize();
  expect(ended.map(([, why]) => why.reason)).toEqual(["Evicted"]);
});

test("a negative --eviction-max-pod-grace-period gives a pod its own", async () => {
  const soft: Threshold = { signal: "memory.available", value: ENDLESS, gracePeriod: 1 };
  const { manager, ended } = node([pod("a", 0)], [soft], { maxPodGracePeriodSeconds: -1 });
  for (const now of [0, 1]) await manager.synchronize(now);
  expect(ended.map(([, why]) => why.grace)).toEqual([30]);
});

test.each([true, false])(
  "with --kernel-memcg-notification=%p, memory pressure is seen within a second or not",
  async (watchesMemory) => {
    const hard: Threshold = { signal: "memory.available", value: ENDLESS, gracePeriod: 0 };
    const { manager, clock } = node([], [hard], { watchesMemory });
    manager.start();
    clock.advance(1000);
    await nextTurn();
    manager.stop();
    expect(manager.conditions).toEqual(watchesMemory ? ["MemoryPressure"] : []);
  },
);

describe("on a full disk of 1 MiB", () => {
  const MUCH = 64 << 10;
  const emptyDirs = `${rootDir}/files/volumes/kubernetes.io~empty-dir`;
  mkdirSync(emptyDirs, { recursive: true });
  writeFileSync(`${emptyDirs}/data`, randomBytes(MUCH));

  interface Disk {
    /** The mount point of the images. */
    imageFs?: string;
    /** The mount point that has no free space. */
    full?: string;
    thresholds?: Threshold[];
    options?: Partial<EvictionOptions>;
  }

  /** The pod "files" uses much in an emptyDir volume, and those named "layer" in a container. */
  function start(pods: coreV1.Pod[], { imageFs = rootDir, full = rootDir, ...more }: Disk = {}) {
    const capacity = spyOn(machine, "fileSystemCapacity").mockImplementation((path) => ({
      total: 1 << 20,
      available: path === full ? 0 : 1 << 19,
      inodes: 0,
      inodesFree: 0,
    }));
    const removed: string[] = [];
    const scan = { count: 0, duration: 0 };
    const containerStats = async ({ containerId }: { containerId: string }) => {
      scan.count++;
      started.clock.advance(scan.duration);
      const value = containerId === "layer" ? BigInt(MUCH) : 0n;
      return { stats: { writableLayer: { usedBytes: { value } } } };
    };
    const imageFilesystems = [{ fsId: { mountpoint: imageFs } }];
    const isFinished = ({ status }: coreV1.Pod) => status?.phase === "Failed";
    const fullDisk = {
      finishedPods: () => pods.filter(isFinished),
      removeContainers: async ({ metadata }: coreV1.Pod) => void removed.push(metadata.name!),
    };
    const started = node(
      pods.filter((each) => !isFinished(each)),
      more.thresholds ?? [],
      { fullDisk, ...more.options },
      {
        cri: {
          image: { imageFsInfo: async () => ({ imageFilesystems }) },
          runtime: { containerStats },
        },
        pleg: { get: (id: string) => ({ containers: [{ id }] }) },
        volumes: { podDir: (uid: string) => `${rootDir}/${uid}` },
      },
    );
    return { ...started, removed, scan, [Symbol.dispose]: () => capacity.mockRestore() };
  }

  const OTHER_DISK = "/proc";
  const unmet = (signal: Threshold["signal"]): Threshold[] => [
    { signal, value: "0", gracePeriod: 0 },
  ];

  test.each<[string, Disk, string[]]>([
    ["with one disk, layers and files count", {}, ["layer", "files"]],
    [
      "the same holds if only the images' quota is used up",
      { imageFs: emptyDirs, full: emptyDirs },
      ["layer", "files"],
    ],
    ["only files count on the kubelet's own disk", { imageFs: OTHER_DISK }, ["files"]],
    [
      "only layers count on the images' own disk",
      { imageFs: OTHER_DISK, full: OTHER_DISK },
      ["layer"],
    ],
    ["no pod is evicted while there is room", { full: "" }, []],
    ["no pod is evicted unless the rule is enabled", { options: { fullDisk: undefined } }, []],
    [
      "a disk threshold replaces the rule",
      { thresholds: [...unmet("memory.available"), ...unmet("nodefs.available")] },
      [],
    ],
    [
      "a memory threshold does not replace the rule",
      { thresholds: unmet("memory.available") },
      ["layer", "files"],
    ],
  ])("%s", async (_, disk, expected) => {
    const evicted: string[] = [];
    for (const hog of ["layer", "files"]) {
      using n = start([pod("small", 0), pod(hog, 10)], disk);
      await n.manager.synchronize();
      evicted.push(...n.ended.map(([name]) => name));
    }
    expect(evicted).toEqual(expected);
  });

  test("the pod is evicted at once, as a disruption, and the node gets no condition", async () => {
    using n = start([pod("layer", 0)]);
    await n.manager.synchronize();
    const message = expect.stringContaining("The pod was using 64Ki");
    expect(n.ended).toEqual([
      ["layer", { reason: "Evicted", grace: 1, disruption: true, message }],
    ]);
    expect([...n.manager.evictions]).toEqual([["nodefs.available", 1]]);
    expect([n.manager.conditions, n.removed]).toEqual([[], []]);
  });

  test("a second eviction for one controller gives the node DiskPressure for a while", async () => {
    const PERIOD = 300_000;
    const pods: coreV1.Pod[] = [];
    using n = start(pods, {
      options: { pressureTransitionPeriod: PERIOD, activePods: () => pods },
    });
    const conditionsAfter = async (ms: number, controller?: string) => {
      const owner = { apiVersion: "apps/v1", kind: "ReplicaSet", name: "a", controller: true };
      const hog = pod("layer", 0);
      hog.metadata.ownerReferences = [{ ...owner, uid: controller ?? "" }];
      pods.splice(0, 1, ...(controller ? [hog] : []));
      n.clock.advance(ms);
      await n.manager.synchronize();
      return n.manager.conditions;
    };
    expect(await conditionsAfter(0, "first")).toEqual([]);
    expect(await conditionsAfter(1000, "second")).toEqual([]);
    expect(await conditionsAfter(PERIOD - 1000, "first")).toEqual([]);
    expect(await conditionsAfter(1000, "first")).toEqual(["DiskPressure"]);
    expect(await conditionsAfter(PERIOD - 1)).toEqual(["DiskPressure"]);
    expect(await conditionsAfter(1)).toEqual([]);
    expect(n.warned).toEqual(["changed", "changed"]);
  });

  test("a finished pod loses its containers instead", async () => {
    using n = start([pod("small", 0), { ...pod("layer", 0), status: { phase: "Failed" } }]);
    await n.manager.synchronize();
    expect([n.removed, n.ended]).toEqual([["layer"], []]);
    expect(n.warned).toEqual([expect.stringMatching(/^EvictionThresholdMet: .*\/layer$/)]);
  });

  test.each([
    [100, 2000],
    [5000, 30_000],
  ])("a scan of %d ms that finds no such pod is repeated after %d ms", async (duration, pause) => {
    using n = start([pod("small", 0)]);
    n.scan.duration = duration;
    const counts: number[] = [];
    for (const ms of [0, pause - 1, 1]) {
      n.clock.advance(ms);
      await n.manager.synchronize();
      counts.push(n.scan.count);
    }
    expect(counts).toEqual([1, 1, 2]);
  });
});
