import { expect, spyOn, test } from "bun:test";
import { OffsetClock } from "../client/offset-clock.ts";
import { until } from "../testing/until.ts";
import { Cluster, collection } from "./mod.ts";

test("dependents of a new CRD's object are collected before the garbage collector's next periodic discovery", async () => {
  // The periodic discovery, every 30 s, never comes.
  const { after } = OffsetClock.prototype;
  using _ = spyOn(OffsetClock.prototype, "after").mockImplementation(function (
    this: OffsetClock,
    ms: number,
    run: () => void,
  ) {
    return ms >= 30_000 ? { cancel() {} } : after.call(this, ms, run);
  });
  await using cluster = await Cluster.start();
  const schema = { openAPIV3Schema: { type: "object" } };
  const [, owner] = await cluster.apply([
    {
      apiVersion: "apiextensions.k8s.io/v1",
      kind: "CustomResourceDefinition",
      metadata: { name: "sites.example.com" },
      spec: {
        group: "example.com",
        scope: "Namespaced",
        names: { kind: "Site", plural: "sites" },
        versions: [{ name: "v1", served: true, storage: true, schema }],
      },
    },
    { apiVersion: "example.com/v1", kind: "Site", metadata: { name: "shop" } },
  ]);
  const ownerReferences = [
    { apiVersion: "example.com/v1", kind: "Site", name: "shop", uid: owner!.metadata.uid },
  ];
  await cluster.apply({
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name: "owned", ownerReferences },
  });
  await cluster
    .in(collection("example.com", "v1", "sites", "Site", "Namespaced"), "default")
    .delete("shop");

  const owned = () =>
    cluster.in("v1/ConfigMap", "default").list({ fieldSelector: "metadata.name=owned" });
  await until("the collection", async () => (await owned()).items.length === 0);
  expect((await owned()).items).toEqual([]);
});
