import { expect, test } from "bun:test";
import type { ImageTarget } from "../../runtime/targets/target.ts";
import { combineNodes } from "./nodes.ts";

/** It has the untagged images "old" and "older", and the tagged image "new". */
function nodeThatUses(used?: string) {
  const ids = new Set(["older", "old", "new"]);
  const images: Partial<ImageTarget> = {
    list: async () => [...ids].map((id) => ({ id, names: id === "new" ? ["a:1"] : [], size: 1 })),
    unused: async () => [...ids].filter((id) => id !== used),
    remove: async (id) => ids.delete(id),
  };
  return { ids, images: images as ImageTarget };
}

test.each([
  ["prune", ["older"], ["old", "new"]],
  ["removeUnused", ["older", "new"], ["old"]],
] as const)("%s keeps an untagged image on every node if one uses it", async (call, gone, kept) => {
  const [first, second] = [nodeThatUses(), nodeThatUses("old")];
  expect(await combineNodes(first.images, [second.images])[call]()).toEqual([...gone]);
  for (const { ids } of [first, second]) expect([...ids]).toEqual([...kept]);
});
