// Which resources the garbage collector watches, and when it starts and stops.
import { describe, expect, test } from "bun:test";
import { internalError, notFound } from "../../api/status.ts";
import { type Collection, collection, coreEvents } from "../../client/resources.ts";
import { missingOwner, TestCollector, widgets } from "./testing.ts";

const PERIOD = 30_000;
const CRD_DELAY = 500;
const DISCOVERY = "raw /apis";

const gadgets = collection("other.example.com", "v1", "gadgets", "Gadget");
const definitions = collection(
  "apiextensions.k8s.io",
  "v1",
  "customresourcedefinitions",
  "CustomResourceDefinition",
  "Cluster",
);

const garbage = { ownerReferences: [missingOwner()] };
const fail = (): never => {
  throw internalError("etcd is down");
};

/** Delays the next such request until the returned function is called. */
function delay(gc: TestCollector, request: string): () => void {
  const { promise, resolve } = Promise.withResolvers<void>();
  gc.once(request, () => promise);
  return resolve;
}

function unserve({ api }: TestCollector, of: Collection): void {
  api.resources.splice(api.resources.indexOf(of), 1);
}

describe("the first collection", () => {
  test("waits until every resource has been listed", async () => {
    await using gc = new TestCollector();
    const child = await gc.create("child", garbage);
    const respond = delay(gc, "list widgets");
    await gc.start();
    const before = child.metadata;
    respond();
    await gc.settle();
    expect([before?.name, child.metadata]).toEqual(["child", undefined]);
  });

  test("waits only 30 s for a resource that cannot be listed", async () => {
    await using gc = new TestCollector();
    const child = await gc.create("child", garbage);
    gc.before.set("list widgets", fail);
    await gc.start();
    await gc.settle(29_999);
    expect(child.metadata).toBeDefined();
    await gc.settle(1);
    expect(child.metadata).toBeUndefined();
  });

  test("waits for discovery, which is retried with backoff", async () => {
    await using gc = new TestCollector();
    const child = await gc.create("child", garbage);
    gc.before.set(DISCOVERY, fail);
    await gc.start();
    for (const expected of [500, 1000, 2000, 4000, 8000, 16_000, 30_000]) {
      expect(gc.clock.nextTimerDelay).toBe(expected);
      await gc.settle(expected);
    }
    gc.before.clear();
    await gc.settle(30_000);
    expect(child.metadata).toBeUndefined();
  });
});

test.each([
  [["list", "watch", "delete"], true],
  [["get", "watch", "delete"], false],
  [["get", "list", "delete"], false],
  [["get", "list", "watch"], false],
])("a resource with the verbs %j is watched: %p", async (verbs, isWatched) => {
  await using gc = new TestCollector();
  gc.documents.set("/apis/example.com/v1", {
    resources: [{ name: "widgets", kind: "Widget", namespaced: true, verbs }],
  });
  await gc.start();
  expect(gc.informers.has(widgets)).toBe(isWatched);
});

test("Events are not watched", async () => {
  await using gc = new TestCollector();
  gc.api.resources.push(coreEvents);
  await gc.start();
  expect(gc.informers.has(coreEvents)).toBe(false);
});

describe("the periodic discovery", () => {
  test("finds a new resource, and lists no known one again", async () => {
    await using gc = new TestCollector();
    await gc.start();
    await gc.settle(PERIOD);
    gc.api.resources.push(gadgets);
    const child = await gc.create("child", garbage, gadgets);
    await gc.settle(PERIOD - 1);
    expect(child.metadata).toBeDefined();
    await gc.settle(1);
    expect(child.metadata).toBeUndefined();
    expect([gc.count(DISCOVERY), gc.count("list widgets")]).toEqual([3, 1]);
  });

  test("stops the informer of a removed resource, and starts another if it returns", async () => {
    await using gc = new TestCollector();
    await gc.start();
    await gc.settle(PERIOD);
    unserve(gc, widgets);
    await gc.settle(PERIOD);
    expect(gc.informers.has(widgets)).toBe(false);
    gc.api.resources.push(widgets);
    await gc.settle(PERIOD);
    expect(gc.informers.has(widgets)).toBe(true);
  });

  test("leaves a removed resource's informer to another controller, and ignores it", async () => {
    await using gc = new TestCollector();
    gc.informers.for(widgets);
    await gc.start();
    unserve(gc, widgets);
    await gc.settle(PERIOD);
    await gc.create("child", garbage, widgets);
    await gc.settle();
    expect(gc.informers.has(widgets)).toBe(true);
    expect(gc.count("get configmaps/missing")).toBe(0);
  });

  test("keeps the resources of a group whose discovery fails, and only those", async () => {
    await using gc = new TestCollector();
    gc.api.resources.push(gadgets);
    await gc.start();
    gc.before.set("raw /apis/example.com/v1", fail);
    unserve(gc, gadgets);
    await gc.settle(PERIOD);
    expect(gc.informers.has(gadgets)).toBe(false);
    const child = await gc.create("child", garbage, widgets);
    await gc.settle();
    expect(child.metadata).toBeUndefined();
  });

  test("follows a group to its new preferred version", async () => {
    await using gc = new TestCollector();
    await gc.start();
    const v2 = { ...widgets, version: "v2" };
    gc.api.resources.push(v2);
    gc.documents.set("/apis", {
      groups: [{ name: "example.com", preferredVersion: { groupVersion: "example.com/v2" } }],
    });
    await gc.settle(PERIOD);
    expect([gc.informers.has(widgets), gc.informers.has(v2)]).toEqual([false, true]);
  });

  test("collects the dependents of an owner that is deleted before its new version is listed", async () => {
    await using gc = new TestCollector();
    const owner = await gc.create("owner", {}, widgets);
    const child = await gc.create("child", { ownerReferences: [owner.ref] });
    await gc.start();
    gc.api.resources.push({ ...widgets, version: "v2" });
    const versions = ["v2", "v1"].map((version) => ({
      groupVersion: `example.com/${version}`,
      version,
    }));
    gc.documents.set("/apis", {
      groups: [{ name: "example.com", versions, preferredVersion: versions[0] }],
    });
    const respond = delay(gc, "list widgets");
    await gc.settle(PERIOD);
    expect(child.metadata).toBeDefined();
    await owner.delete();
    respond();
    await gc.settle();
    expect(child.metadata).toBeUndefined();
  });
});

describe("a change of a CRD", () => {
  async function started(): Promise<TestCollector> {
    const gc = new TestCollector();
    gc.api.resources.push(definitions);
    await gc.start();
    return gc;
  }

  /** Creates a CRD, and lets the discovery run that it causes. */
  async function define(gc: TestCollector, name: string): Promise<void> {
    await gc.create(name, {}, definitions);
    await gc.settle(CRD_DELAY);
  }

  test("causes one discovery after 500 ms, which later changes do not put off", async () => {
    await using gc = await started();
    const definition = await gc.create("a", {}, definitions);
    await gc.settle(CRD_DELAY - 1);
    await definition.patch({ labels: { a: "b" } });
    await gc.settle(1);
    expect(gc.count(DISCOVERY)).toBe(2);
    expect(gc.clock.nextTimerDelay).toBe(PERIOD);
  });

  test("during a discovery causes another one after it", async () => {
    await using gc = await started();
    const respond = delay(gc, DISCOVERY);
    await gc.settle(PERIOD);
    await define(gc, "a");
    const during = gc.count(DISCOVERY);
    respond();
    await gc.settle(CRD_DELAY);
    expect([during, gc.count(DISCOVERY)]).toEqual([2, 3]);
  });

  test("is the only change that brings discovery forward", async () => {
    await using gc = await started();
    await gc.create("a");
    await gc.settle();
    expect(gc.clock.nextTimerDelay).toBe(PERIOD);
  });

  test("retries the owners of an unknown kind, if it adds a resource", async () => {
    await using gc = await started();
    const child = await gc.create("child", {
      ownerReferences: [{ ...missingOwner(), uid: "another-uid" }, missingOwner(gadgets)],
    });
    await gc.settle();
    await define(gc, "unrelated");
    expect(gc.count("get configmaps/child")).toBe(1);
    gc.api.resources.push(gadgets);
    await define(gc, "gadgets");
    expect(child.metadata).toBeUndefined();
  });

  test("does not retry an owner that has been found since", async () => {
    await using gc = await started();
    gc.lagging.add("widgets");
    const owner = await gc.create("owner", {}, widgets);
    gc.once("get widgets/owner", () => Promise.reject(notFound(widgets, "")));
    await gc.create("child", { ownerReferences: [owner.ref] });
    await gc.settle(PERIOD);
    gc.api.resources.push(gadgets);
    await define(gc, "gadgets");
    expect(gc.count("get widgets/owner")).toBe(2);
  });
});

describe("a collector that is stopped", () => {
  test("ignores changes, and leaves no timer", async () => {
    await using gc = new TestCollector();
    const owner = await gc.create("owner");
    await gc.create("unknown", { ownerReferences: [missingOwner(gadgets)] });
    await gc.start();
    await gc.controller.stop();
    gc.requests.length = 0;
    await gc.create("foreign", { namespace: "other", ownerReferences: [owner.ref] });
    await gc.settle();
    expect([gc.requests, gc.events, gc.clock.nextTimerDelay]).toEqual([[], [], undefined]);
  });

  test.each([
    ["delete", undefined],
    ["patch", "Orphan"],
  ] as const)("waits for its %s request", async (verb, policy) => {
    await using gc = new TestCollector();
    const owner = await gc.create("owner");
    await gc.create("child", { ownerReferences: [owner.ref] });
    await gc.start();
    const respond = delay(gc, `${verb} configmaps/child`);
    await owner.delete(policy);
    await gc.settle();
    const stopping = gc.controller.stop();
    await gc.settle();
    const status = Bun.peek.status(stopping);
    respond();
    await stopping;
    expect(status).toBe("pending");
  });

  test.each([
    ["succeeds", "resolve"],
    ["fails", "reject"],
  ] as const)("during a discovery that %s starts nothing", async (_, outcome) => {
    await using gc = new TestCollector();
    const response = Promise.withResolvers<void>();
    gc.once(DISCOVERY, () => response.promise);
    await gc.start();
    await gc.controller.stop();
    response[outcome]();
    await gc.settle();
    expect([gc.informers.has(widgets), gc.clock.nextTimerDelay]).toEqual([false, undefined]);
  });

  test("during a later discovery leaves the informers as they are", async () => {
    await using gc = new TestCollector();
    await gc.start();
    const respond = delay(gc, DISCOVERY);
    unserve(gc, widgets);
    await gc.settle(PERIOD);
    await gc.controller.stop();
    respond();
    await gc.settle();
    expect(gc.informers.has(widgets)).toBe(true);
  });

  test("while it stops an informer starts no other", async () => {
    await using gc = new TestCollector();
    const respond = delay(gc, "list widgets");
    await gc.start();
    unserve(gc, widgets);
    gc.api.resources.push(gadgets);
    await gc.settle(PERIOD);
    await gc.controller.stop();
    respond();
    await gc.settle();
    expect(gc.informers.has(gadgets)).toBe(false);
  });

  test("before the first lists have ended deletes nothing, and leaves no timer", async () => {
    await using gc = new TestCollector();
    const child = await gc.create("child", garbage);
    const respond = delay(gc, "list widgets");
    await gc.start();
    await gc.controller.stop();
    const { nextTimerDelay } = gc.clock;
    respond();
    await gc.settle();
    expect([nextTimerDelay, child.metadata?.name]).toEqual([undefined, "child"]);
  });
});

test("a custom resource named events is collected", async () => {
  await using gc = new TestCollector();
  const custom = collection("example.com", "v1", "events", "Event");
  gc.api.resources.push(custom);
  const child = await gc.create("child", garbage, custom);
  await gc.start();
  await gc.settle();
  expect(child.metadata).toBeUndefined();
});

test("an owner's kind may be in lower case", async () => {
  await using gc = new TestCollector();
  const owner = await gc.create("owner");
  const ownerReferences = [{ ...owner.ref, kind: "configmap" }];
  const child = await gc.create("child", { ownerReferences });
  await gc.start();
  await gc.settle(PERIOD);
  expect(child.metadata).toBeDefined();
  await owner.delete();
  await gc.settle();
  expect(child.metadata).toBeUndefined();
});
