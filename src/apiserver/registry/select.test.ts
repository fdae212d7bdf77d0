import { expect, test } from "bun:test";
import type { KubeObject } from "../../api/object.ts";
import { objectKey } from "../storage/keys.ts";
import { WatchCache } from "../storage/watch-cache.ts";
import type { Resource } from "./registry.ts";
import {
  candidateEntries,
  findMatching,
  matchesSelection,
  parseSelection,
  parseSelector,
  rangeOf,
  restrictToShard,
  type Selection,
  scopeOf,
} from "./select.ts";

interface Widget extends KubeObject {
  node?: string;
  phase?: string;
}

const widgets: Widget[] = [
  { metadata: { namespace: "a", name: "db", labels: { app: "db" } }, node: "n1", phase: "Done" },
  { metadata: { namespace: "a", name: "web", labels: { app: "web" } }, node: "n2" },
  { metadata: { namespace: "b", name: "idle" } },
  { metadata: { namespace: "b", name: "web", labels: { app: "web" } }, node: "n1" },
];

function cacheOf(objects: readonly Widget[]): WatchCache {
  const cache = new WatchCache("widgets");
  for (const [i, object] of objects.entries())
    cache.apply(objectKey(object.metadata.namespace, object.metadata.name!), i + 1, object, 0);
  return cache;
}

const resourceOf = (parts: Partial<Record<keyof Resource, object>> = {}): Resource =>
  ({
    info: { namespaced: true, schema: {} },
    storageKind: {
      fields: { node: (w: Widget) => w.node, phase: (w: Widget) => w.phase },
      indexes: ["node"],
    },
    strategy: {},
    watchCache: cacheOf(widgets),
    ...parts,
  }) as Resource;

interface Query {
  namespace?: string;
  labels?: string;
  fields?: string;
  /** The name in the path. */
  name?: string;
}

const select = ({ namespace, labels, fields, name }: Query, resource = resourceOf()): Selection =>
  parseSelection(resource, namespace, labels, fields, name);
const keysOf = (entries: readonly { key: string }[]): string =>
  entries.map(({ key }) => key).join(" ");
const found = (query: Query, resource = resourceOf()): string =>
  keysOf(findMatching(resource, select(query, resource)));

test.each<[Query, string]>([
  [{}, "a/db a/web b/idle b/web"],
  [{ labels: " ", fields: "," }, "a/db a/web b/idle b/web"],
  [{ namespace: "b" }, "b/idle b/web"],
  [{ labels: "app=web" }, "a/web b/web"],
  [{ labels: "app!=web" }, "a/db b/idle"],
  [{ labels: "app in (db,web)" }, "a/db a/web b/web"],
  [{ fields: "node=n1" }, "a/db b/web"],
  [{ fields: "node!=n1" }, "a/web b/idle"],
  [{ fields: "node=" }, "b/idle"],
  [{ fields: "metadata.name=web" }, "a/web b/web"],
  [{ fields: "metadata.namespace=a" }, "a/db a/web"],
  [{ fields: "metadata.namespace=" }, ""],
  [{ namespace: "b", fields: "metadata.namespace=a" }, ""],
  [{ namespace: "a", fields: "metadata.name=web" }, "a/web"],
  [{ labels: "app=web", fields: "node=n1" }, "b/web"],
  [{ name: "web" }, "a/web b/web"],
  [{ name: "web", fields: "," }, "a/web b/web"],
  [{ name: "web", labels: "app", fields: "metadata.name=web,node=n1" }, "b/web"],
  [{ name: "web", labels: "!app", fields: "metadata.name=web" }, ""],
])("a list and a watch with %j select %p", (query, keys) => {
  const resource = resourceOf();
  const selection = select(query, resource);
  expect(found(query)).toBe(keys);
  // A watch tests each change, without the help of a key range.
  expect(keysOf(resource.watchCache.all().filter((e) => matchesSelection(selection, e)))).toBe(
    keys,
  );
});

test("selectors without terms need no test of each object", () => {
  expect(select({ labels: " ", fields: "," })).toStrictEqual({ indexTerms: [] });
});

test.each<[Query, string]>([
  [{ labels: "a b" }, "unable to parse requirement"],
  [{ fields: "node" }, "invalid selector: 'node'"],
  [{ fields: "node=n1,size=1" }, "field label not supported: size"],
  // Every JavaScript object inherits these names.
  [{ fields: "constructor=a" }, "field label not supported: constructor"],
  [{ fields: "valueOf=a" }, "field label not supported: valueOf"],
  [{ fields: "__proto__=a" }, "field label not supported: __proto__"],
  [{ name: "web", fields: "metadata.name=db" }, "doesn't match requested name"],
  [{ name: "web", fields: "node=n1" }, "doesn't match requested name"],
])("%j is a bad request: %s", (query, message) => {
  expect(() => select(query)).toThrow(
    expect.objectContaining({ code: 400, message: expect.stringContaining(message) }),
  );
});

test("the error for a built-in kind without fields of its own lists the common fields", () => {
  const storageKind = { fields: {}, indexes: [] };
  const custom = { namespaced: true, schema: { customShape: {} } };
  expect(() => select({ fields: "a=b" }, resourceOf({ storageKind }))).toThrow(
    '"a" is not a known field selector: only "metadata.name", "metadata.namespace"',
  );
  expect(() => select({ fields: "a=b" }, resourceOf({ storageKind, info: custom }))).toThrow(
    "field label not supported: a",
  );
});

test("a read waits only for the namespace or the object that it selects", () => {
  const scope = (query: Query): object => scopeOf(resourceOf(), select(query));
  expect(scope({ name: "web" })).toStrictEqual({});
  expect(scope({ fields: "metadata.namespace=a" })).toStrictEqual({ namespace: "a" });
  expect(scope({ namespace: "a", name: "web" })).toStrictEqual({ key: "a/web" });
  expect(rangeOf(resourceOf(), select({ namespace: "a", name: "web" }))).toEqual({
    from: "a/web",
    end: "a/web\0",
  });
});

test("a cluster-scoped object is found by its name, and has an empty namespace", () => {
  const resource = resourceOf({
    info: { namespaced: false, schema: {} },
    watchCache: cacheOf([{ metadata: { name: "n1" } }, { metadata: { name: "n10" } }]),
  });
  expect(scopeOf(resource, select({ name: "n1" }, resource))).toEqual({ key: "n1" });
  expect(found({ fields: "metadata.name=n1,metadata.namespace=" }, resource)).toBe("n1");
  expect(found({ fields: "metadata.namespace=a" }, resource)).toBe("");
  expect(found({ namespace: "a" }, resource)).toBe("n1 n10");
});

test("index terms are ordered by name, declared fields, labels and other fields", () => {
  const { indexTerms } = select({
    labels: "app=web,tier!=db",
    fields: "metadata.name=web,metadata.namespace=a,phase=Done,phase!=New,node=n1",
  });
  expect(indexTerms.map(({ name, value }) => `${name}=${value}`)).toEqual([
    "metadata.name=web",
    "node=n1",
    "metadata.labels app=web",
    "phase=Done",
  ]);
});

test("the candidates of a selection are narrowed by its key or an index, up to a limit", () => {
  const candidates = (query: Query, limit?: number): string =>
    keysOf(candidateEntries(resourceOf(), select(query), { limit }));
  expect(candidates({ namespace: "a", name: "web" })).toBe("a/web");
  expect(candidates({ fields: "node=n1" })).toBe("a/db b/web");
  expect(candidates({}, 3)).toBe("a/db a/web b/idle");
});

test("a shard narrows a selection, with or without selectors", () => {
  const shard = { selector: "", has: ({ metadata }: KubeObject) => metadata.namespace === "a" };
  const inShard = (query: Query): string =>
    keysOf(findMatching(resourceOf(), restrictToShard(select(query), shard)));
  expect([inShard({}), inShard({ labels: "app!=db" })]).toEqual(["a/db a/web", "a/web"]);
  const selection = select({});
  expect(restrictToShard(selection, undefined)).toEqual(selection);
});

test("each version of a resource selects by its own fields, although they share a cache", () => {
  const watchCache = cacheOf(widgets);
  const [v1, v2] = ["v1", "v2"].map((version) => {
    const convertLocally = (w: Widget): Widget => ({ ...w, node: `${version}-${w.node}` });
    return resourceOf({ watchCache, strategy: { versions: { convertLocally } } });
  });
  expect(found({ fields: "node=v1-n2" }, v1)).toBe("a/web");
  expect(found({ fields: "node=v2-n2" }, v2)).toBe("a/web");
  const indexOf = (): string => select({ fields: "node=a" }, v1).indexTerms[0]!.name;
  expect(indexOf()).toBe(indexOf());
});

test("a selector sees the labels that a conversion webhook sets", () => {
  const convertLocally = (w: Widget): Widget => ({
    metadata: { ...w.metadata, labels: { node: w.node ?? "" } },
  });
  const resource = resourceOf({
    strategy: { versions: { convertLocally, convertByWebhook() {} } },
  });
  expect(found({ labels: "node=n2" }, resource)).toBe("a/web");
});

test("another version of a built-in kind is selected by the fields of the stored object", () => {
  const conversion = { fromStored: ({ metadata }: Widget): Widget => ({ metadata }) };
  expect(found({ fields: "node=n2" }, resourceOf({ strategy: { conversion } }))).toBe("a/web");
});

test("a failure of the parser itself is not blamed on the client", () => {
  const broken = (): never => {
    throw new RangeError("broken");
  };
  expect(() => parseSelector(broken, "a")).toThrow(RangeError);
});

test("an object whose selected field cannot be read does not stop the cache", () => {
  const storageKind = { fields: { node: (w: Widget) => String(w.node) }, indexes: [] };
  const resource = resourceOf({ storageKind });
  expect(found({ fields: "node=n2" }, resource)).toBe("a/web");
  const odd = { metadata: { namespace: "c", name: "odd" }, node: { toString: 1 } };
  resource.watchCache.apply("c/odd", widgets.length + 1, odd, 0);
  expect(found({ fields: "node!=n2" }, resource)).toBe("a/db b/idle b/web c/odd");
});
