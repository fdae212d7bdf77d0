// @integration
import { afterEach, expect, test } from "bun:test";
import * as fc from "fast-check";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { gone, internalError } from "../api/status.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { untilTrue } from "../testing/until.ts";
import { InformerFactory } from "./informer.ts";
import { configMaps, keyOf, pods, resource } from "./resources.ts";
import type { ApiTransport, WatchEvent } from "./transport.ts";

const factories: InformerFactory[] = [];
afterEach(async () => {
  for (const f of factories.splice(0)) await f.stop();
});
const factory = (api: ApiTransport, streamInitial = false) => {
  const f = new InformerFactory(api, { streamInitial, log: { info() {}, warn() {}, error() {} } });
  factories.push(f);
  return f;
};

const map = (name: string, labels: Record<string, string> = {}): coreV1.ConfigMap => ({
  metadata: { name, namespace: "default", labels },
});

test("reports the initial objects and then each change, in order and without copying", async () => {
  const api = new MemoryApi();
  const maps = resource(api, configMaps, "default");
  const a = await maps.create(map("a"));
  const f = factory(api);
  const informer = f.for(configMaps);
  const events: string[] = [];
  informer.on({
    add: (o, initial) => events.push(`add ${o.metadata.name} ${initial}`),
    update: (before, after) =>
      events.push(`update ${before.metadata.resourceVersion}→${after.metadata.resourceVersion}`),
    delete: (o, { stale }) => events.push(`delete ${o.metadata.name} ${stale}`),
  });
  f.start();
  await f.synced();
  expect(informer.lister.get("default/a")).toBe(a);
  await maps.create(map("b"));
  await maps.patch("a", "merge", { data: { x: "1" } });
  await maps.delete("b");
  await untilTrue(() => events.length === 4);
  expect(events).toEqual(["add a true", "add b false", "update 1→3", "delete b false"]);
  expect(f.for(configMaps)).toBe(informer);
});

test("finds by namespace and by index, also when labels move an object", async () => {
  const api = new MemoryApi();
  const f = factory(api);
  const informer = f
    .for(configMaps)
    .addIndex("app", (m) => (m.metadata.labels?.app ? [m.metadata.labels.app] : []));
  f.start();
  await f.synced();
  const maps = resource(api, configMaps, "default");
  await maps.create(map("a", { app: "x" }));
  await maps.create(map("b", { app: "x" }));
  await untilTrue(() => informer.lister.byIndex("app", "x").length === 2);
  await maps.patch("a", "merge", { metadata: { labels: { app: "y" } } });
  await untilTrue(() => informer.lister.byIndex("app", "y").length === 1);
  expect(informer.lister.byIndex("app", "x").map(keyOf)).toEqual(["default/b"]);
  expect(informer.lister.list("default").length).toBe(2);
  expect(informer.lister.list("other")).toEqual([]);
  expect(() => informer.lister.byIndex("none", "x")).toThrow(RangeError);
});

test("a handler added later gets all existing objects, and one that throws does not affect others", async () => {
  const api = new MemoryApi();
  await resource(api, configMaps, "default").create(map("a"));
  const f = factory(api);
  const informer = f.for(configMaps);
  informer.on({
    add: () => {
      throw new Error("a bug");
    },
  });
  f.start();
  await f.synced();
  const seen: string[] = [];
  informer.on({ add: (o) => seen.push(keyOf(o)) });
  expect(seen).toEqual(["default/a"]);
});

test("relists when its resourceVersion has expired, and reports missed deletions as stale", async () => {
  const api = new MemoryApi();
  const maps = resource(api, configMaps, "default");
  for (const name of ["kept", "changed", "lost"]) await maps.create(map(name));
  let cut = Promise.withResolvers<never>();
  let broken = false;
  const flaky: ApiTransport = Object.create(api, {
    watch: {
      value: async function* (
        ...args: Parameters<ApiTransport["watch"]>
      ): AsyncGenerator<WatchEvent> {
        if (broken) throw gone("too old resource version");
        const events = api.watch(args[0], args[1], args[2])[Symbol.asyncIterator]();
        for (;;) {
          const next = await Promise.race([events.next(), cut.promise]);
          if (next.done) return;
          yield next.value as WatchEvent;
        }
      },
    },
    list: { value: (...args: Parameters<ApiTransport["list"]>) => api.list(...args) },
  });
  const f = factory(flaky);
  const informer = f.for(configMaps);
  const events: string[] = [];
  informer.on({
    add: (o, initial) => events.push(`add ${o.metadata.name} ${initial}`),
    update: (_, o) => events.push(`update ${o.metadata.name}`),
    delete: (o, { stale }) => events.push(`delete ${o.metadata.name} ${stale}`),
  });
  f.start();
  await f.synced();
  events.length = 0;
  broken = true;
  cut.reject(gone("the store compacted it"));
  await maps.patch("changed", "merge", { data: {}, metadata: { labels: { x: "y" } } });
  await maps.delete("lost");
  await maps.create(map("new"));
  cut = Promise.withResolvers<never>();
  broken = false;
  await untilTrue(() => events.length === 3);
  expect(events).toEqual(["delete lost true", "update changed", "add new false"]);
});

test("streams its first state where the server can, and lists where it can't", async () => {
  const seen: string[] = [];
  const object = (name: string, version: string) => ({
    metadata: { name, namespace: "default", resourceVersion: version, uid: name },
  });
  const streaming = {
    list: () => {
      throw new Error("should not list");
    },
    async *watch(_: unknown, options: { sendInitialEvents?: boolean }, signal: AbortSignal) {
      expect(options.sendInitialEvents).toBe(true);
      yield { type: "ADDED", object: object("a", "1") };
      yield { type: "ADDED", object: object("b", "2") };
      expect(seen).toEqual([]);
      yield {
        type: "BOOKMARK",
        object: {
          metadata: { resourceVersion: "5", annotations: { "k8s.io/initial-events-end": "true" } },
        },
      };
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
    },
  } as unknown as ApiTransport;
  const f = factory(streaming, true);
  const informer = f.for(pods);
  informer.on({ add: (o, initial) => seen.push(`${o.metadata.name} ${initial}`) });
  f.start();
  await f.synced();
  expect(seen).toEqual(["a true", "b true"]);
  expect(informer.resourceVersion).toBe("5");

  const api = new MemoryApi();
  await resource(api, pods, "default").create({
    metadata: { name: "p" },
    spec: { containers: [] },
  });
  const old = Object.create(api, {
    watch: {
      value: (target: never, options: { sendInitialEvents?: boolean }, signal: AbortSignal) => {
        if (options.sendInitialEvents)
          throw Object.assign(gone("x"), { status: { code: 422, reason: "Invalid" } });
        return api.watch(target, options, signal);
      },
    },
    list: { value: (...args: Parameters<ApiTransport["list"]>) => api.list(...args) },
  }) as ApiTransport;
  const g = factory(old, true);
  g.start();
  const i = g.for(pods);
  await i.synced;
  expect(i.lister.size).toBe(1);
});

test("reports when the API server is down, and when it is back", async () => {
  const api = new MemoryApi();
  let isDown = true;
  const flaky = Object.create(api, {
    list: {
      value: async (...args: Parameters<ApiTransport["list"]>) => {
        if (isDown) throw internalError("no leader");
        return api.list(...args);
      },
    },
  }) as ApiTransport;
  const f = factory(flaky);
  f.for(pods);
  f.start();
  await untilTrue(() => f.trouble !== undefined);
  expect(f.trouble).toContain("list of pods: Internal error occurred: no leader");
  isDown = false;
  await f.synced();
  expect(f.trouble).toBeUndefined();
});

test("the cache converges to the API server's state after any sequence of changes", async () => {
  const step = fc.record({
    name: fc.constantFrom("a", "b", "c", "d"),
    op: fc.constantFrom("create", "patch", "delete"),
    value: fc.nat(9),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), async (steps) => {
      const api = new MemoryApi();
      const f = factory(api);
      const informer = f.for(configMaps);
      const mirror = new Map<string, coreV1.ConfigMap>();
      informer.on({
        add: (o) => void mirror.set(keyOf(o), o),
        update: (before, after) => {
          expect(mirror.get(keyOf(after))).toBe(before);
          mirror.set(keyOf(after), after);
        },
        delete: (o) => void mirror.delete(keyOf(o)),
      });
      f.start();
      const maps = resource(api, configMaps, "default");
      for (const { name, op, value } of steps) {
        const write =
          op === "create"
            ? maps.create(map(name))
            : op === "delete"
              ? maps.delete(name)
              : maps.patch(name, "merge", { data: { v: String(value) } });
        await write.catch(() => undefined); // Some writes fail with NotFound or AlreadyExists.
        if (value === 0) await f.synced();
      }
      await f.synced();
      const truth = (await maps.list()).items;
      await untilTrue(
        () => mirror.size === truth.length && truth.every((o) => mirror.get(keyOf(o)) === o),
      );
      await f.stop();
    }),
    { numRuns: 30 },
  );
});
