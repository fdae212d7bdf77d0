import { expect, test } from "bun:test";
import type { KubeObject } from "../api/object.ts";
import { Store } from "./store.ts";

test("lists a namespace in the order of creation, and no cluster-scoped object in any", () => {
  const store = new Store<KubeObject>();
  for (const [namespace, name] of [
    ["a", "2"],
    ["ab", "1"],
    ["a", "1"],
    ["", "a"],
    ["a", "2"],
  ])
    store.set({ metadata: { namespace, name } });
  const names = (namespace?: string) => store.list(namespace).map(({ metadata }) => metadata.name);
  expect([names("a"), names("ab"), names("b"), names("")]).toEqual([["2", "1"], ["1"], [], []]);
  expect(names()).toHaveLength(4);
  store.delete("a/2");
  expect([names("a"), store.size]).toEqual([["1"], 3]);
});
