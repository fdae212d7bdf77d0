import { expect, spyOn, test } from "bun:test";
import { LabelSelector, parseLabelSelector } from "../../api/rules/selectors.ts";
import { Informer } from "../../client/informer.ts";
import { configMaps } from "../../client/resources.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { indexByLabel, SelectorIndex, selectObjects } from "./selections.ts";

const objectOf = (i: number, namespace = "default") => ({
  metadata: { name: `o${i}`, namespace, labels: { all: "yes", id: String(i) } },
});

test.each([
  ["all=yes,id=7", 1, 1],
  ["id in (1,2,2,200)", 2, 2],
  ["all=no,id!=7", 0, 0],
  ["id!=7", 99, 100],
  ["", 100, 100],
])("%j selects %d objects after a look at %d", async (text, selected, examined) => {
  const api = new MemoryApi();
  for (const namespace of ["default", "other"])
    for (let i = 0; i < 100; i++)
      await api.create({ ...configMaps, namespace }, objectOf(i, namespace));
  await using informer = indexByLabel(new Informer(api, configMaps));
  informer.start();
  await informer.synced;
  using matches = spyOn(LabelSelector.prototype, "matches");
  expect(selectObjects(informer, "default", parseLabelSelector(text))).toHaveLength(selected);
  expect(matches).toHaveBeenCalledTimes(examined);
});

test("an object is matched only against selectors that may select it", () => {
  const index = new SelectorIndex();
  for (let i = 0; i < 100; i++)
    index.set(`s${i}`, "default", parseLabelSelector(`all=yes,id=${i}`));
  index.set("any", "default", parseLabelSelector("id"));
  using matches = spyOn(LabelSelector.prototype, "matches");
  expect(index.selecting(objectOf(7))).toEqual(["any", "s7"]);
  expect(matches.mock.calls.length).toBeLessThanOrEqual(3);
  expect(index.selecting(objectOf(7, "other"))).toEqual([]);
  index.delete("any");
  index.set("s7", "default", parseLabelSelector("id=8"));
  expect(index.selecting(objectOf(7))).toEqual([]);
});
