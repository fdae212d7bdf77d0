import { expect, test } from "bun:test";
import { MIB } from "../../platform/byte-size.ts";
import {
  replacementAnnotations,
  replacementOf,
  sizeReplacements,
  totalSize,
} from "../../runtime/model/replaced-image.ts";
import { replacedSpaceWarning } from "./replaced-space.ts";

const replaced = { name: "app:1", time: "2026-01-01T00:00:00Z" };

/** The warning after builds of one tag. Each word is a layer of 600 MiB. */
function warningAfter(builds: readonly string[]): string | undefined {
  const images = builds.map((layers, i) => ({
    id: String(i),
    layers: layers.split(" "),
    replaced: i < builds.length - 1 ? replaced : undefined,
  }));
  const replacements = sizeReplacements(images, () => 600 * MIB);
  return replacedSpaceWarning(
    totalSize(images.map(({ id }) => replacementOf(replacementAnnotations(replacements.get(id))))),
  );
}

test("a build warns once the layers that only replaced images have take a GiB", () => {
  expect(warningAfter(["base a", "base b"])).toBeUndefined();
  expect(warningAfter(["base a", "base b", "base c"])).toStartWith("replaced images take 1.2 GiB.");
});

test("a layer that replaced images share counts once", () => {
  expect(warningAfter(["old a", "old a a", "old a", "new a"])).toBeUndefined();
});
