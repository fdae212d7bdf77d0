import { expect, test } from "bun:test";
import type { ListedImage } from "../../runtime/targets/target.ts";
import { earlierBuilds } from "./earlier-builds.ts";

const WEB = "docker.io/library/web";
const eight = [3, 10, 1, 7, 2, 9, 8, 4];
const tagged = (id: string, ...names: string[]): ListedImage => ({ id, names, size: 0 });
const removedBy = (name: string, images: ListedImage[]): string[] =>
  earlierBuilds(images, [name]).map(({ id }) => id);

test("of the images that have lost a tag of the repository, the last five stay", () => {
  const images = eight.map((n) => ({
    ...tagged(`${n}`),
    replaced: { name: `${WEB}:dev`, time: new Date(n * 1000).toISOString(), size: 0 },
  }));
  expect(removedBy(`${WEB}:dev`, [...images, tagged("pulled by digest")])).toEqual(["1", "2", "3"]);
  expect(removedBy(`${WEB}-api:dev`, images)).toEqual([]);
});

test("Tilt's builds count as replaced, except the new one and any that has a user's tag", () => {
  const images = eight.map((n) => tagged(`${n}`, `${WEB}:tilt-build-${n}`));
  images[2]!.names.push(`${WEB}:good`);
  expect(removedBy(`${WEB}:tilt-build-2`, images)).toEqual(["3"]);
  const versions = eight.map((n) => tagged(`${n}`, `${WEB}:${n}`));
  expect(removedBy(`${WEB}:11`, versions)).toEqual([]);
});
