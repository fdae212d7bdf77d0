// A store whose values were written as JSON, and later in upstream's protobuf.
import { expect, test } from "bun:test";
import type * as apps from "../api/gen/apps/v1.ts";
import type { ApiTransport } from "../client/transport.ts";
import { MemoryStore } from "../store/memory.ts";
import { startApiServer, type TestApiServer } from "../testing/api-server.ts";

const maps = { group: "", version: "v1", resource: "configmaps", namespace: "default" };
const map = (name: string) => ({
  apiVersion: "v1",
  kind: "ConfigMap",
  metadata: { name },
  data: { a: "", b: "ü" },
});
const admin = (s: TestApiServer): ApiTransport =>
  s.api.transport({ name: "admin", groups: ["system:masters"] });

test("JSON and protobuf values are both read whichever is written, and an update converts them", async () => {
  const store = new MemoryStore();
  const begins = async (name: string) =>
    Buffer.from(
      (
        await store.range(Buffer.from(`/registry/configmaps/default/${name}`))
      ).kvs[0]!.value.subarray(0, 4),
    ).toString();
  {
    await using before = await startApiServer({ store, storageMediaType: "application/json" });
    for (const name of ["one", "two"]) await admin(before).create(maps, map(name));
    expect(await begins("one")).toBe('{"ki');
  }
  await using after = await startApiServer({
    store,
    storageMediaType: "application/vnd.kubernetes.protobuf",
  });
  const api = admin(after);
  await api.create(maps, map("three"));
  expect([await begins("one"), await begins("three")]).toEqual(['{"ki', "k8s\0"]);
  const { items } = await api.list<ReturnType<typeof map>>(maps);
  expect(items.map((o) => [o.metadata.name, o.data])).toEqual(
    ["one", "three", "two"].map((name) => [name, { a: "", b: "ü" }]),
  );
  await api.patch({ ...maps, name: "one" }, "merge", { data: { c: "3" } });
  expect(await begins("one")).toBe("k8s\0");
  await using back = await startApiServer({ store, storageMediaType: "application/json" });
  expect((await admin(back).get<ReturnType<typeof map>>({ ...maps, name: "one" })).data).toEqual({
    a: "",
    b: "ü",
    c: "3",
  } as never);
});

test("a StatefulSet that is read from protobuf keeps its claim templates' kind, so an equal update changes nothing", async () => {
  const options = {
    store: new MemoryStore(),
    storageMediaType: "application/vnd.kubernetes.protobuf",
  } as const;
  const sets = { group: "apps", version: "v1", resource: "statefulsets", namespace: "default" };
  const labels = { app: "db" };
  await using writer = await startApiServer(options);
  const created = await admin(writer).create<apps.StatefulSet>(sets, {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: { name: "db" },
    spec: {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers: [{ name: "db", image: "db:1" }] } },
      volumeClaimTemplates: [
        {
          metadata: { name: "data" },
          spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } },
        },
      ],
    },
  });
  await using reader = await startApiServer(options);
  const read = await admin(reader).get<apps.StatefulSet>({ ...sets, name: "db" });
  expect(read.spec.volumeClaimTemplates).toMatchObject([
    { apiVersion: "v1", kind: "PersistentVolumeClaim" },
  ]);
  expect(await admin(reader).update<apps.StatefulSet>({ ...sets, name: "db" }, read)).toEqual(
    created,
  );
});
