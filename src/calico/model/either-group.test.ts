import { expect, test } from "bun:test";
import { InformerFactory } from "../../client/informer.ts";
import { builtin, type Collection, collection } from "../../client/resources.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { untilTrue } from "../../testing/until.ts";
import { collectionsOf, watchCalicoObjects } from "./either-group.ts";

const definitions = builtin("apiextensions.k8s.io/v1/CustomResourceDefinition");
const [v3, v1] = collectionsOf(
  collection("projectcalico.org", "v3", "tiers", "Tier", "Cluster"),
) as [Collection, Collection];
const nameOf = ({ resource, group }: Collection) => `${resource}.${group}`;

test("objects come from v1 while only it has a CRD, and one that both groups have never lapses", async () => {
  const api = new MemoryApi();
  const define = (of: Collection) =>
    api.create(definitions, {
      metadata: { name: nameOf(of) },
      status: { conditions: [{ type: "Established", status: "True" }] },
    });
  const packed = { "projectcalico.org/metadata": '{"labels":{"from":"v1"}}' };
  for (const name of ["both", "old"])
    await api.create(v1, { metadata: { name, annotations: packed } });
  await api.create(v3, { metadata: { name: "both", labels: { from: "v3" } } });
  await define(v1);

  const seen: string[] = [];
  await using informers = new InformerFactory(api);
  const synced = watchCalicoObjects(informers, [v3], () => ({
    put: ({ metadata }) => seen.push(`${metadata.name} ${metadata.labels?.from}`),
    remove: ({ metadata }) => seen.push(`-${metadata.name}`),
  }));
  informers.start();
  await synced;
  expect(seen.splice(0)).toEqual(["both v1", "old v1"]);

  await define(v3);
  await untilTrue(() => seen.length === 2);
  expect(seen.splice(0)).toEqual(["both v3", "-old"]);

  for (const of of [v1, v3]) await api.delete({ ...definitions, name: nameOf(of) });
  await untilTrue(() => seen.length > 0);
  expect(seen).toEqual(["-both"]);
});
