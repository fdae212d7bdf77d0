// CRDs that an earlier release stored without defaulting or validation.
import { expect, test } from "bun:test";
import { MemoryStore } from "../../store/memory.ts";
import { startApiServer } from "../../testing/api-server.ts";
import { until } from "../../testing/until.ts";

const stored = (plural: string, kind: string, schema: object) => ({
  kind: "CustomResourceDefinition",
  apiVersion: "apiextensions.k8s.io/v1",
  metadata: {
    name: `${plural}.example.com`,
    uid: plural,
    creationTimestamp: "2026-01-01T00:00:00Z",
    generation: 1,
  },
  spec: {
    group: "example.com",
    names: { plural, kind },
    scope: "Cluster",
    versions: [{ name: "v1", served: true, storage: true, schema: { openAPIV3Schema: schema } }],
  },
  status: { conditions: null, acceptedNames: { plural: "", kind: "" }, storedVersions: null },
});

test("definitions of an older version are served, also those that would be refused today", async () => {
  const store = new MemoryStore();
  const put = (object: ReturnType<typeof stored>) =>
    store.txn(
      [],
      [
        {
          type: "put",
          key: Buffer.from(
            `/registry/apiextensions.k8s.io/customresourcedefinitions/${object.metadata.name}`,
          ),
          value: Buffer.from(JSON.stringify(object)),
        },
      ],
    );
  await put(
    stored("jugs", "Jug", {
      type: "object",
      properties: { spec: { type: "object", properties: { litres: { type: "integer" } } } },
    }),
  );
  await put(
    stored("mugs", "Mug", {
      type: "object",
      properties: { spec: { items: [{ type: "string" }] } },
    }),
  );
  await using s = await startApiServer({ store });
  const make = (plural: string, spec: object) =>
    s.call("POST", `/apis/example.com/v1/${plural}`, { metadata: { name: "a" }, spec });
  expect((await make("jugs", { litres: "many" })).code).toBe(422);
  expect((await make("jugs", { litres: 2, odd: true })).body.spec).toEqual({ litres: 2 });
  expect((await make("mugs", { any: ["thing"] })).body.spec).toEqual({ any: ["thing"] });
  const { spec, status } = (
    await s.call("GET", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/mugs.example.com")
  ).body;
  expect([spec.names.singular, status.storedVersions]).toEqual(["mug", ["v1"]]);
  expect(
    status.conditions.map((c: { type: string; status: string }) => `${c.type}=${c.status}`),
  ).toEqual(["NamesAccepted=True", "Established=True", "NonStructuralSchema=True"]);
});

test("a dry run returns the object as the storage version would store it", async () => {
  await using s = await startApiServer();
  const version = (name: string, properties: object) => ({
    name,
    served: true,
    storage: name === "v1",
    schema: {
      openAPIV3Schema: { type: "object", properties: { spec: { type: "object", properties } } },
    },
  });
  const text = { type: "string" };
  const versions = [
    version("v1", { policy: { ...text, default: "keep" } }),
    version("v2", { policy: text, only2: text }),
  ];
  const spec = {
    group: "example.com",
    names: { plural: "jugs", kind: "Jug" },
    scope: "Cluster",
    versions,
  };
  await s.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
    metadata: { name: "jugs.example.com" },
    spec,
  });
  const path = "/apis/example.com/v2/jugs";
  await until("jugs to be served", async () => (await s.call("GET", path)).code === 200);
  for (const query of ["?dryRun=All", ""])
    expect(
      (await s.call("POST", path + query, { metadata: { name: "a" }, spec: { only2: "x" } })).body
        .spec,
    ).toEqual({ policy: "keep" });
  const patched = await s.call(
    "PATCH",
    `${path}/a?dryRun=All`,
    { spec: { policy: null, only2: "y" } },
    "application/merge-patch+json",
  );
  expect(patched.body.spec).toEqual({ policy: "keep" });
});

/** A store whose watches deliver their events only when they are asked for their progress. */
function laggingStore(): { store: MemoryStore; lag(): void } {
  const store = new MemoryStore();
  const watch = store.watch.bind(store);
  let held: (() => void)[] | undefined;
  const deliver = (call: () => void): void => void (held ? held.push(call) : call());
  store.watch = (key, options, handlers) => {
    const open = watch(key, options, {
      ...handlers,
      events: (...args) => deliver(() => handlers.events(...args)),
      progress: (revision) => deliver(() => handlers.progress?.(revision)),
    });
    return {
      hasImmediateProgress: true,
      cancel: () => open.cancel(),
      requestProgress() {
        const calls = held ?? [];
        held = undefined;
        for (const call of calls) call();
        open.requestProgress();
      },
    };
  };
  return {
    store,
    lag() {
      held = [];
    },
  };
}

test.each(["/apis", "/apis/example.com", "/apis/example.com/v1", "/apis/example.com/v1/jugs"])(
  "%s has a CRD that another API server has just stored",
  async (path) => {
    const { store, lag } = laggingStore();
    await using s = await startApiServer({ store });
    lag();
    const key = Buffer.from(
      "/registry/apiextensions.k8s.io/customresourcedefinitions/jugs.example.com",
    );
    const value = Buffer.from(JSON.stringify(stored("jugs", "Jug", { type: "object" })));
    await store.txn([], [{ type: "put", key, value }]);
    const { code, body } = await s.call("GET", path);
    expect(code).toBe(200);
    expect(JSON.stringify(body)).toContain("example.com/v1");
  },
);
