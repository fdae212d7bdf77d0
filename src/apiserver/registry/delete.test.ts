// What a deletion does to an object, for each trait of a kind and each option.
import { describe, expect, jest, spyOn, test } from "bun:test";
import type * as metaV1 from "../../api/gen/meta/v1.ts";
import type { Kind } from "../../api/kinds/model/kind.ts";
import { timestamp } from "../../api/rules/time.ts";
import { forbidden } from "../../api/status.ts";
import { StoreError } from "../../client/etcd/store-client.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { defaultGates, kinds } from "../../testing/default-version.ts";
import type { RequestContext } from "../model/request.ts";
import { startStorage, thing } from "../storage/testing.ts";
import { checkDeleteOptions, type DeleteOptions, remove, removeCollection } from "./delete.ts";
import type { AdmissionRequest, Registry, Resource, Strategy } from "./registry.ts";
import { identicalVersions } from "./versions.ts";

const NOW = Date.UTC(2026, 0, 1);
const HOLD = "example.com/hold";
const FOREGROUND = "foregroundDeletion";
const user = { name: "admin", groups: [] };
const secrets = kinds.find((kind) => kind.kind === "Secret")!;

const graceful: Strategy = { gracePeriod: (_, requested = 30) => requested };

const inSeconds = (seconds: number): string => timestamp(NOW + seconds * 1000);
/** The metadata of an object that has `left` seconds of its grace period left. */
const terminating = (left: number, period: number) => ({
  deletionTimestamp: inSeconds(left),
  deletionGracePeriodSeconds: period,
});

/** A resource with the object ns/a. */
async function start(
  metadata: metaV1.ObjectMeta = {},
  strategy: Strategy = {},
  traits?: Partial<Kind>,
) {
  const s = await startStorage();
  const { storage, watchCache, store } = s;
  const info = { ...secrets, ...traits };
  const resource: Resource = {
    info,
    storageKind: info,
    strategy,
    storage,
    watchCache,
    watchers: new Set(),
  };
  const admission = {
    admitReview: async () => {},
    admit: jest.fn(async (_: AdmissionRequest) => {}),
    validate: jest.fn(async (_: AdmissionRequest) => {}),
  };
  const slicer = { admit: jest.fn<() => Promise<void> | undefined>() };
  const registry = {
    admission,
    slicer,
    resources: {},
    gates: defaultGates,
    now: () => NOW,
  } as unknown as Registry;
  const put = (name: string, more: metaV1.ObjectMeta = {}) => {
    const { namespace = "ns" } = more;
    const object = { apiVersion: "v1", metadata: { name, namespace, uid: "uid", ...more } };
    return store.put(`${namespace}/${name}`, object);
  };
  const revision = await put("a", metadata);
  await storage.waitForRevision(revision);
  return {
    ...s,
    admission,
    slicer,
    revision,
    put,
    stored: async () => (await store.object("ns/a"))?.metadata,
    changes: () => watchCache.changesAfter(revision)!.map((change) => change.type),
    remove: (options?: DeleteOptions, context?: Partial<RequestContext>) =>
      remove(registry, resource, { user, ...context }, "ns", "a", options),
    removeAll: (namespace?: string, options: DeleteOptions = {}, labelSelector?: string) =>
      removeCollection(registry, resource, { user }, namespace, options, { labelSelector }),
  };
}

test.each<[DeleteOptions, string]>([
  [{ orphanDependents: false, propagationPolicy: "Orphan" }, "cannot be both set"],
  [{ propagationPolicy: "Sideways" }, 'propagationPolicy: Unsupported value: "Sideways"'],
  [{ dryRun: ["All", "Some"] }, "dryRun: Unsupported value"],
])("the options %j are invalid, and delete nothing", async (options, message) => {
  using s = await start();
  expect(() => checkDeleteOptions(options)).toThrow(message);
  await expect(s.remove(options)).rejects.toMatchObject({ code: 422 });
  await expect(s.removeAll("empty", options)).rejects.toMatchObject({ code: 422 });
  expect(s.changes()).toEqual([]);
});

test("an object without finalizers goes at once, and is then not found", async () => {
  using s = await start();
  expect(await s.remove({ gracePeriodSeconds: 30, dryRun: [] })).toMatchObject({
    deletedImmediately: true,
    entry: { object: { metadata: { name: "a", resourceVersion: String(s.revision + 1) } } },
  });
  expect(s.changes()).toEqual(["DELETED"]);
  await expect(s.remove()).rejects.toThrow('secrets "a" not found');
});

test("preconditions are checked against the stored object", async () => {
  using s = await start();
  const resourceVersion = String(s.revision);
  for (const preconditions of [{ uid: "other" }, { resourceVersion: "1" }])
    await expect(s.remove({ preconditions })).rejects.toMatchObject({ code: 409 });
  expect(s.changes()).toEqual([]);
  await s.remove({ preconditions: { uid: "uid", resourceVersion } });
  expect(s.changes()).toEqual(["DELETED"]);
});

describe("finalizers", () => {
  type Row = [Kind["defaultPropagationPolicy"], DeleteOptions, before: string[], after: string[]];
  const rows: Row[] = [
    ["Background", {}, [], []],
    ["Background", {}, [HOLD], [HOLD]],
    ["Background", {}, ["orphan", HOLD], ["orphan", HOLD]],
    ["Background", {}, [FOREGROUND], [FOREGROUND]],
    ["Background", { propagationPolicy: "Orphan" }, [], ["orphan"]],
    ["Background", { propagationPolicy: "Orphan" }, ["orphan", HOLD], ["orphan", HOLD]],
    ["Background", { propagationPolicy: "Orphan" }, [FOREGROUND, HOLD], [HOLD, "orphan"]],
    ["Background", { propagationPolicy: "Foreground" }, [HOLD], [HOLD, FOREGROUND]],
    ["Background", { propagationPolicy: "Foreground" }, [FOREGROUND, "orphan"], [FOREGROUND]],
    ["Background", { propagationPolicy: "Background" }, ["orphan", HOLD, FOREGROUND], [HOLD]],
    ["Background", { orphanDependents: true }, [], ["orphan"]],
    ["Background", { orphanDependents: false }, ["orphan"], []],
    ["Orphan", {}, [HOLD], [HOLD, "orphan"]],
    ["Orphan", {}, [FOREGROUND], [FOREGROUND]],
    ["Orphan", { propagationPolicy: "Background" }, [], []],
    ["None", { propagationPolicy: "Orphan" }, [], []],
    ["None", {}, [FOREGROUND, HOLD], [HOLD]],
  ];

  describe.each([
    ["a live object", {}],
    ["a terminating object", terminating(-10, 0)],
  ])("of %s", (_, state: metaV1.ObjectMeta) => {
    test.each(rows)("with the default %s and %j, %j become %j", async (...row) => {
      const [defaultPropagationPolicy, options, before, after] = row;
      const finalizers = before.length > 0 ? before : undefined;
      using s = await start({ ...state, finalizers }, {}, { defaultPropagationPolicy });
      const { deletedImmediately } = await s.remove(options);
      expect(deletedImmediately).toBe(after.length === 0);
      if (deletedImmediately) return expect(s.changes()).toEqual(["DELETED"]);
      expect(await s.stored()).toMatchObject({ ...terminating(0, 0), ...state, finalizers: after });
      const isUnchanged = state.deletionTimestamp && Bun.deepEquals(before, after);
      expect(s.changes()).toEqual(isUnchanged ? [] : ["MODIFIED"]);
    });
  });

  test.each<[string, metaV1.ObjectMeta, string[]]>([
    ["is added at the first deletion", { finalizers: [HOLD] }, [HOLD, "cleanup"]],
    ["is not added twice", { finalizers: ["cleanup"] }, ["cleanup"]],
    ["does not come back", { ...terminating(0, 0), finalizers: [HOLD] }, [HOLD]],
  ])("a kind's cleanup finalizer %s", async (_, metadata, expected) => {
    using s = await start(metadata, { cleanupFinalizer: "cleanup" });
    await s.remove();
    expect((await s.stored())?.finalizers).toEqual(expected);
  });

  test.each([undefined, "Orphan", "Background", "Foreground"])(
    "the deletion that adds a cleanup finalizer ignores the policy %p",
    async (policy) => {
      using s = await start({ finalizers: ["orphan"] }, { cleanupFinalizer: "cleanup" });
      await s.remove({ propagationPolicy: policy });
      expect((await s.stored())?.finalizers).toEqual(["orphan", "cleanup"]);
    },
  );

  test("outside metadata block the deletion, and later requests change nothing", async () => {
    using s = await start({}, { blocksDeletion: () => true });
    await s.remove();
    const { entry, deletedImmediately } = await s.remove({ propagationPolicy: "Orphan" });
    expect([s.changes(), deletedImmediately]).toEqual([["MODIFIED"], false]);
    expect(entry.object.metadata).toMatchObject(terminating(0, 0));
  });
});

test.each([
  [3, 4],
  [undefined, undefined],
])("only the first deletion marks an object, and turns generation %p into %p", async (from, to) => {
  const markDeleted = jest.fn((object: { status?: unknown }) => {
    object.status = "Terminating";
  });
  using s = await start({ generation: from, finalizers: [HOLD] }, { markDeleted });
  await s.remove();
  await s.remove({ propagationPolicy: "Orphan" });
  expect((await s.store.object("ns/a")) as object).toEqual({
    apiVersion: "v1",
    metadata: {
      name: "a",
      namespace: "ns",
      uid: "uid",
      generation: to,
      finalizers: [HOLD, "orphan"],
      ...terminating(0, 0),
    },
    status: "Terminating",
  });
  expect(markDeleted).toHaveBeenCalledTimes(1);
});

test.each<[string | undefined, DeleteOptions, string[]]>([
  ["pods are kept", {}, ["pods are kept"]],
  ["pods are kept", { propagationPolicy: "Orphan" }, []],
  ["pods are kept", { orphanDependents: false }, []],
  [undefined, {}, []],
])("a kind with the warning %p about orphans, given %j, warns %j", async (...row) => {
  const [orphansWarning, options, expected] = row;
  using s = await start({}, {}, { orphansWarning });
  const warnings: string[] = [];
  await s.remove(options, { warn: (text) => void warnings.push(text) });
  expect(warnings).toStrictEqual(expected);
});

describe("gracePeriodSeconds", () => {
  test.each([
    [undefined, 30],
    [5.9, 5],
  ])("of %p starts a grace period of %d s", async (gracePeriodSeconds, period) => {
    using s = await start({ finalizers: ["orphan"] }, graceful);
    const result = await s.remove({ gracePeriodSeconds, propagationPolicy: "Background" });
    expect(result.deletedImmediately).toBe(false);
    expect(await s.stored()).toEqual({
      name: "a",
      namespace: "ns",
      uid: "uid",
      ...terminating(period, period),
    });
  });

  test("in the metadata of a live object does not keep it from being marked", async () => {
    using s = await start({ deletionGracePeriodSeconds: 30, finalizers: [HOLD] }, graceful);
    await s.remove();
    expect(await s.stored()).toMatchObject(terminating(30, 30));
  });

  test("is refused if it cannot be stored exactly", async () => {
    using s = await start({}, graceful);
    await expect(s.remove({ gracePeriodSeconds: 1e30 })).rejects.toThrow("stored exactly");
  });

  test.each<[elapsed: number, requested: number, left: number, period: number]>([
    [10, 29, 19, 29],
    [10, 15.9, 5, 15],
    [10, 10, 0, 10],
    [10, 9, 0, 1],
    [10, 0, 0, 0],
    [0, -5, 1, 1],
  ])("after %d s of 30, %p leaves %d s of %d", async (elapsed, requested, left, period) => {
    using s = await start({ ...terminating(30 - elapsed, 30), finalizers: [HOLD] }, graceful);
    const { deletedImmediately } = await s.remove({ gracePeriodSeconds: requested });
    expect(deletedImmediately).toBe(false);
    expect(await s.stored()).toMatchObject(terminating(left, period));
  });

  test.each([undefined, 30, 31])("of %p does not change a period of 30 s", async (requested) => {
    using s = await start(terminating(-10, 30), graceful);
    const result = await s.remove({ gracePeriodSeconds: requested, propagationPolicy: "Orphan" });
    expect([result.deletedImmediately, s.changes()]).toEqual([false, []]);
  });

  test("of 0 marks the object, and then removes it", async () => {
    using s = await start({}, graceful);
    const { entry, deletedImmediately } = await s.remove({ gracePeriodSeconds: 0 });
    expect([deletedImmediately, s.changes()]).toEqual([true, ["MODIFIED", "DELETED"]]);
    expect(entry.revision).toBe(s.revision + 2);
  });

  test("of 0 takes one write for an object that is marked already", async () => {
    using s = await start(terminating(0, 0), graceful);
    const update = spyOn(s.storage, "updateAs");
    await s.remove({ gracePeriodSeconds: 0 });
    expect([update.mock.calls.length, s.changes()]).toEqual([1, ["DELETED"]]);
  });

  test("of 0 spares a successor that is created between the two writes", async () => {
    using s = await start({}, graceful);
    s.store.pauseWatch();
    const removing = s.remove({ gracePeriodSeconds: 0 });
    await nextTurn();
    await s.put("a", { uid: "successor" });
    const { entry } = await s.store.resumeAfter(removing);
    expect([entry.object.metadata.uid, (await s.stored())?.uid]).toEqual(["uid", "successor"]);
  });
});

describe.each<[string, DeleteOptions, Partial<RequestContext>]>([
  ["the options", { dryRun: ["All"] }, {}],
  ["the request", {}, { dryRun: true }],
])("a dryRun in %s", (_, dryRun, context) => {
  test.each<[string, metaV1.ObjectMeta, Strategy, number | undefined, boolean, number | undefined]>(
    [
      ["a removal", {}, {}, undefined, true, undefined],
      ["a grace period", {}, graceful, undefined, false, 30],
      ["a removal without a grace period", {}, graceful, 0, true, 0],
      ["a request without effect", terminating(20, 30), graceful, undefined, false, 30],
    ],
  )("shows %s, and stores nothing", async (_, metadata, strategy, requested, isGone, period) => {
    using s = await start(metadata, strategy);
    const result = await s.remove({ ...dryRun, gracePeriodSeconds: requested }, context);
    expect([result.deletedImmediately, s.changes()]).toEqual([isGone, []]);
    expect(result.entry).toMatchObject({ key: "ns/a", revision: s.revision });
    expect(result.entry.object.metadata.deletionGracePeriodSeconds).toBe(period);
    expect(s.admission.validate.mock.calls[0]![0].context).toEqual({ user, dryRun: true });
  });
});

test.each<[string, Strategy, DeleteOptions, string | undefined]>([
  ["removed", {}, {}, undefined],
  ["marked", graceful, {}, "v1"],
  ["marked and removed", graceful, { gracePeriodSeconds: 0 }, undefined],
])("an object that is %s is admitted and returned in the request's version", async (...row) => {
  const [, strategy, options, stored] = row;
  const versions = identicalVersions({ group: "", version: "v2", kind: "Secret" }, "v1");
  using s = await start({}, { ...strategy, versions });
  const { entry } = await s.remove(options);
  expect(s.admission.admit.mock.calls[0]![0].old?.apiVersion).toBe("v2");
  expect(entry.object.apiVersion).toBe("v2");
  expect((await s.store.object("ns/a"))?.apiVersion).toBe(stored);
});

describe("admission", () => {
  test.each(["admit", "validate"] as const)("can deny a deletion in %s", async (phase) => {
    using s = await start();
    const onFinish = jest.fn();
    s.admission[phase].mockImplementation(async ({ attempt }) => {
      attempt.onFinish(onFinish);
      throw forbidden({ resource: "secrets" }, "a", "it is in use");
    });
    await expect(s.remove()).rejects.toThrow("it is in use");
    expect([s.changes(), onFinish.mock.calls]).toEqual([[], [[false]]]);
    const { object } = s.watchCache.get("ns/a")!;
    expect(s.admission[phase].mock.calls).toMatchObject([
      [{ operation: "delete", object, old: object, context: { user } }],
    ]);
  });

  test("runs again for a finalizer that the cache lacked, and learns each outcome", async () => {
    using s = await start();
    const outcomes: unknown[] = [];
    s.admission.validate.mockImplementation(async ({ attempt, old }) =>
      attempt.onFinish((stored) => void outcomes.push([old?.metadata.finalizers, stored])),
    );
    s.store.pauseWatch();
    await s.put("a", { finalizers: [HOLD] });
    await s.store.resumeAfter(s.remove());
    await s.remove();
    expect(outcomes).toEqual([
      [undefined, false],
      [[HOLD], true],
      [[HOLD], false],
    ]);
  });
});

describe("an allocation, such as a cluster IP,", () => {
  async function allocated(metadata?: metaV1.ObjectMeta) {
    const settle = jest.fn(async (_: boolean | undefined) => {});
    const release = async () => ({
      settle,
      txnPart: s.storage.txnPart(s.watchCache, "ip", thing("ip"), undefined),
    });
    const s = await start(metadata, { allocationHook: () => ({ delete: release }) });
    await s.storage.create(s.watchCache, "ip", thing("ip"));
    return { ...s, settle };
  }

  test("is released together with its object", async () => {
    using s = await allocated();
    await s.remove();
    expect([s.keys(), s.settle.mock.calls]).toEqual([[], [[true]]]);
  });

  test.each<[string, metaV1.ObjectMeta, DeleteOptions]>([
    ["a finalizer", { finalizers: [HOLD] }, {}],
    ["a dry run", {}, { dryRun: ["All"] }],
  ])("is kept with %s", async (_, metadata, options) => {
    using s = await allocated(metadata);
    await s.remove(options);
    expect([s.keys(), s.settle.mock.calls]).toEqual([["ip", "ns/a"], []]);
  });

  test.each([
    ["busy", false],
    ["timeout", undefined],
  ] as const)("learns after etcd's error %s that the outcome is %p", async (reason, stored) => {
    using s = await allocated();
    spyOn(s.store, "txn").mockRejectedValueOnce(new StoreError(reason, "etcd failed"));
    await expect(s.remove()).rejects.toThrow("etcd failed");
    expect(s.settle.mock.calls).toStrictEqual([[stored]]);
  });
});

describe("deletecollection", () => {
  test.each<[string | undefined, string | undefined, string[]]>([
    ["ns", undefined, ["ns/a", "ns/b"]],
    ["ns", "app=web", ["ns/b"]],
    [undefined, "app=web", ["ns/b", "other/a"]],
    ["empty", undefined, []],
  ])("in the namespace %p with the selector %p deletes %j", async (namespace, selector, keys) => {
    using s = await start();
    const labels = { app: "web" };
    await s.put("b", { labels });
    const listed = await s.put("a", { labels, namespace: "other" });
    const { entries, resourceVersion } = await s.removeAll(namespace, {}, selector);
    expect([entries.map(({ key }) => key), resourceVersion]).toEqual([keys, String(listed)]);
    expect(s.keys()).toEqual(["ns/a", "ns/b", "other/a"].filter((key) => !keys.includes(key)));
  });

  test("applies its options to each object", async () => {
    using s = await start();
    await s.removeAll("ns", { propagationPolicy: "Orphan" });
    expect((await s.stored())?.finalizers).toEqual(["orphan"]);
  });

  test("works on 16 objects at a time, and shares the thread", async () => {
    using s = await start();
    for (let i = 0; i < 20; i++) await s.put(`b${i}`);
    const turn = Promise.withResolvers<void>();
    s.slicer.admit.mockReturnValue(turn.promise);
    const removing = s.removeAll("ns");
    await nextTurn();
    expect([s.slicer.admit.mock.calls.length, s.keys().length]).toEqual([16, 21]);
    turn.resolve();
    await removing;
    expect(s.keys()).toEqual([]);
  });

  test("passes over an object that has gone meanwhile, but reports any other error", async () => {
    using s = await start();
    s.slicer.admit.mockImplementationOnce(async () => void (await s.store.delete("ns/a")));
    expect((await s.removeAll("ns")).entries).toHaveLength(1);
    await s.put("a");
    s.admission.admit.mockRejectedValue(forbidden({ resource: "secrets" }, "a", "it is in use"));
    await expect(s.removeAll("ns")).rejects.toThrow("it is in use");
  });
});

test("deletecollection skips an object that must never be deleted", async () => {
  const checkDelete: Strategy["checkDelete"] = ({ metadata }) => {
    if (metadata.name === "a") throw forbidden({ group: "", resource: "things" }, "a", "kept");
  };
  using s = await start({}, { checkDelete });
  await s.put("b");
  const { entries } = await s.removeAll("ns");
  expect(entries.map(({ key }) => key)).toEqual(["ns/b"]);
  expect(await s.stored()).toBeDefined();
});
