// The cost of lists and watches, counted in scanned objects, depends on the request and not on the
// collection's size.
import { afterEach, describe, expect, test } from "bun:test";
import { definedKind } from "../../api/kinds/model/kind.ts";
import type { KubeObject } from "../../api/object.ts";
import type { StatusError } from "../../api/status.ts";
import type { ListOptions } from "../../client/transport.ts";
import { MemoryStore } from "../../store/memory.ts";
import { defaultGates } from "../../testing/default-version.ts";
import { objectKey } from "../storage/keys.ts";
import { Storage } from "../storage/storage.ts";
import { Storages } from "../storage/storages.ts";
import { list } from "./read.ts";
import type { Resource } from "./registry.ts";
import { ResourceTable } from "./resources.ts";
import { watch } from "./watch.ts";

const undo: (() => void)[] = [];
afterEach(() => {
  for (const f of undo.splice(0)) f();
});

const json = { decode: () => ({ metadata: {} }), encode: () => undefined };

async function cluster() {
  const store = new MemoryStore();
  const resources = new ResourceTable(
    new Storages(store, new Map(), (client) => new Storage(client, "/registry", json)),
    {},
    defaultGates,
  );
  const pods = resources.mustFind("", "v1", "pods");
  await pods.storage.start();
  undo.push(() => pods.storage.stop());
  const names = {
    group: "example.com",
    version: "v1",
    kind: "Widget",
    listKind: "WidgetList",
    singular: "widget",
    plural: "widgets",
  };
  const widgets = definedKind(
    {
      ...names,
      namespaced: true,
      shortNames: [],
      categories: [],
      subresources: [],
      schema: pods.info.schema,
    },
    { fields: { "spec.nodeName": (o: KubeObject) => (o as Placed).spec.nodeName } },
  );
  // As for custom resources, each object is converted to the requested version.
  await resources.add(widgets, {
    versions: { convertLocally: (stored) => stored, toStorage: (object) => object },
  });
  return { store, pods, widgets: resources.mustFind("example.com", "v1", "widgets") };
}

type Placed = KubeObject & { spec: { nodeName: string } };

/** Objects of a hundred namespaces, ten a node; the label `app` has another value on each. */
const object = (i: number): Placed => ({
  metadata: {
    name: `p${String(i).padStart(5, "0")}`,
    namespace: `ns${String(i % 100).padStart(2, "0")}`,
    labels: { app: `a${i}`, tier: "all" },
  },
  spec: { nodeName: `n${Math.floor(i / 10)}` },
});

async function fill({ storage, watchCache }: Resource, from: number, to: number): Promise<void> {
  const all = Array.from({ length: to - from }, (_, i) => object(from + i));
  await storage.createAll(
    all.map((o) => ({
      watchCache,
      key: objectKey(o.metadata.namespace, o.metadata.name!),
      object: o,
    })),
  );
}

/** Names that a list gave, page by page, and how many objects were looked at for each page. */
async function pages(resource: Resource, namespace: string | undefined, options: ListOptions) {
  const found: string[][] = [];
  const scanned: number[] = [];
  const revisions = new Set<string>();
  for (let next: string | undefined, first = true; first || next; first = false) {
    const before = resource.watchCache.scannedCount;
    const page = await list(
      resource,
      namespace,
      next
        ? {
            ...options,
            resourceVersion: undefined,
            resourceVersionMatch: undefined,
            continue: next,
          }
        : options,
    );
    found.push(page.entries.map((e) => e.key));
    scanned.push(resource.watchCache.scannedCount - before);
    revisions.add(page.resourceVersion);
    next = page.continue;
  }
  expect(revisions.size).toBe(1);
  return { found, scanned, revision: [...revisions][0]! };
}

describe.each(["pods", "widgets"] as const)("%s", (plural) => {
  test("a page scans only what it returns, for first and later pages, at the newest and an old revision", async () => {
    const resource = (await cluster())[plural];
    await fill(resource, 0, 600);
    const small = await pages(resource, undefined, { limit: 100 });
    expect(small.found.flat()).toEqual(resource.watchCache.all().map((e) => e.key));
    await fill(resource, 600, 1500);
    const large = await pages(resource, undefined, { limit: 100 });
    expect(large.found).toHaveLength(15);
    // One extra object shows whether there is another page.
    for (const { scanned } of [small, large]) expect(Math.max(...scanned)).toBe(101);
    const old = await pages(resource, undefined, {
      limit: 100,
      resourceVersion: small.revision,
      resourceVersionMatch: "Exact",
    });
    expect(old.found).toEqual(small.found);
  });

  test("a selector scans only matching objects, whether it selects fields, labels or a namespace", async () => {
    const resource = (await cluster())[plural];
    await fill(resource, 0, 1500);
    for (const [namespace, options, maxScanned] of [
      [undefined, { fieldSelector: "spec.nodeName=n7" }, 10],
      [undefined, { fieldSelector: "metadata.name=p00007" }, 1],
      [undefined, { labelSelector: "tier=all,app=a7" }, 1],
      [undefined, { labelSelector: "app in (a7),tier" }, 1],
      ["ns07", {}, 15],
      ["ns07", { labelSelector: "tier=all", limit: 5 }, 6],
      ["ns07", { labelSelector: "tier=all", fieldSelector: "spec.nodeName=n10" }, 1],
    ] as const) {
      const { found, scanned } = await pages(resource, namespace, options);
      expect([options, Math.max(...scanned)]).toEqual([options, maxScanned]);
      expect(found.flat().length).toBeGreaterThan(0);
    }
  });

  test("a change is offered to the watches that select the object, or did before", async () => {
    const resource = (await cluster())[plural];
    await fill(resource, 0, 100);
    const { storage, watchCache } = resource;
    const selectors = Array.from({ length: 50 }, (_, i) => [
      { fieldSelector: `spec.nodeName=n${i}` },
      { labelSelector: `app=a${i}` },
    ]).flat();
    const { resourceVersion } = await list(resource, undefined, {});
    const watchers = await Promise.all(
      selectors.map((s) => watch(resource, undefined, { ...s, resourceVersion })),
    );
    const offered: string[] = [];
    watchers.forEach((w, i) => {
      const offer = w.handleChange.bind(w);
      w.handleChange = (change, selection) => {
        offered.push(Object.values(selectors[i]!)[0]!);
        offer(change, selection);
      };
    });
    const key = objectKey("ns07", "p00007");
    await storage.update(watchCache, key, () => ({
      put: { ...object(7), spec: { nodeName: "n3" } } as KubeObject,
    }));
    expect(offered.sort()).toEqual(["app=a7", "spec.nodeName=n0", "spec.nodeName=n3"]);
    for (const w of watchers) w.close();
  });
});

describe("a list whose revision was compacted away", () => {
  const refusal = (work: Promise<unknown>): Promise<StatusError> =>
    work.then(
      () => Promise.reject(new Error("it was not refused")),
      (error: StatusError) => error,
    );

  test("continues at the latest revision with the token in the error", async () => {
    const { store, pods } = await cluster();
    await fill(pods, 0, 100);
    const first = await list(pods, undefined, { limit: 40 });
    await fill(pods, 100, 101);
    await store.compact(Number((await list(pods, undefined, {})).resourceVersion));
    const { status } = await refusal(
      list(pods, undefined, { limit: 40, continue: first.continue }),
    );
    expect(status).toMatchObject({
      code: 410,
      reason: "Expired",
      message: expect.stringContaining("or use the continue token in this response"),
    });
    const { found, revision } = await pages(pods, undefined, {
      limit: 40,
      continue: (status.metadata as { continue: string }).continue,
    });
    // Objects added to the first namespace meanwhile sort before the continuation point.
    expect(found.flat()).toEqual(
      pods.watchCache
        .all()
        .map((e) => e.key)
        .slice(41),
    );
    expect(Number(revision)).toBeGreaterThan(Number(first.resourceVersion));
  });

  test("is refused where that revision was asked for", async () => {
    const { store, pods } = await cluster();
    await fill(pods, 0, 3);
    const { resourceVersion } = await list(pods, undefined, {});
    await fill(pods, 3, 4);
    await store.compact(Number(resourceVersion) + 1);
    const { status } = await refusal(
      list(pods, undefined, { resourceVersion, resourceVersionMatch: "Exact" }),
    );
    expect(status).toMatchObject({
      code: 410,
      message: "The resourceVersion for the provided list is too old.",
    });
  });
});
