import { expect, test } from "bun:test";
import { cacheSize, evictionOrder } from "./buildah-cache.ts";

const layers = [
  { id: "base", "diff-size": 100 },
  { id: "deps", parent: "base", "diff-size": 10 },
  ...["a", "b", "c", "d"].map((id) => ({ id, parent: "deps", "diff-size": 1 })),
];

test("with vfs, each layer also has the size of those below it", () => {
  expect(cacheSize(layers, "overlay")).toBe(114);
  expect(cacheSize(layers, "vfs")).toBe(100 + 110 + 4 * 111);
});

test("the oldest results go first, and shared steps, named images and the last build stay", () => {
  const image = (layer: string, second: number, ...names: string[]) => ({
    id: layer,
    layer,
    names,
    created: new Date(second * 1000).toISOString(),
  });
  const images = [
    image("deps", 1),
    image("b", 4),
    image("a", 3),
    image("c", 2, "x"),
    image("d", 9),
  ];
  expect(evictionOrder(images, layers, 8000)).toEqual(["a", "b"]);
});
