import { expect, test } from "bun:test";
import { InformerFactory } from "../../client/informer.ts";
import { builtin, collection } from "../../client/resources.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { untilTrue } from "../../testing/until.ts";
import { watchServedKinds } from "./served-kinds.ts";

const definitions = builtin("apiextensions.k8s.io/v1/CustomResourceDefinition");
const [tiers, pools] = [
  collection("example.org", "v1", "tiers", "Tier", "Cluster"),
  collection("example.org", "v1", "pools", "Pool", "Cluster"),
];

test("kinds are reported while their CRDs are established, from one watch that keeps no schemas", async () => {
  const api = new MemoryApi();
  const events: string[] = [];
  const define = (name: string, status: "True" | "False") => ({
    metadata: { name },
    spec: { versions: [{ schema: { openAPIV3Schema: {} } }] },
    status: { conditions: [{ type: "Established", status }] },
  });
  await api.create(definitions, define("tiers.example.org", "True"));
  await api.create(definitions, define("pools.example.org", "False"));
  await api.create(definitions, define("others.example.org", "True"));
  await using informers = new InformerFactory(api);
  const synced = watchServedKinds(informers, [tiers, pools], {
    onServed: ({ kind }) => void events.push(kind),
    onRemoved: ({ kind }) => void events.push(`no ${kind}`),
  });
  informers.start();
  await synced;
  expect(events.splice(0)).toEqual(["Tier"]);
  expect(
    informers
      .for(definitions)
      .lister.list()
      .map(({ spec }) => spec),
  ).toEqual([undefined, undefined, undefined] as never);

  const takeEvents = async (count: number) => {
    await untilTrue(() => events.length >= count);
    return events.splice(0);
  };
  await api.update(
    { ...definitions, name: "pools.example.org", subresource: "status" },
    define("pools.example.org", "True"),
  );
  expect(await takeEvents(1)).toEqual(["Pool"]);
  await api.delete({ ...definitions, name: "tiers.example.org" });
  await api.create(definitions, define("tiers.example.org", "True"));
  expect(await takeEvents(2)).toEqual(["no Tier", "Tier"]);
});
