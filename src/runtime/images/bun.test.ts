// @needs linux
import { afterEach, beforeEach, expect, test } from "bun:test";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { digestOf } from "../../api/rules/image-manifest.ts";
import { configOf } from "../testing/archives.ts";
import { BUN_REPOSITORY } from "./bun.ts";
import { ensureBunImage } from "./ensure-bun.ts";
import { ImageStore } from "./store.ts";

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "kubun-bun-image-"));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

test("a new Bun replaces the image, and the old layer stays while a container uses it", async () => {
  const store = new ImageStore(dir);
  const old = Buffer.from("a layer of an earlier Bun");
  await store.buildLayer(digestOf(old), () => 0);
  const before = await store.add({
    config: configOf([old]),
    names: [`${BUN_REPOSITORY}:latest`],
    pinned: true,
  });
  const image = await ensureBunImage(store, () => new Set([digestOf(old)]));
  expect(store.list().map((i) => i.id)).toEqual([image.id]);
  expect(image.id).not.toBe(before.id);
  expect([...image.layers, digestOf(old)].filter((l) => !store.hasLayer(l))).toEqual([]);
  expect(await ensureBunImage(store, () => new Set())).toEqual(image);
});

test("a deferred image is listed like any other, also after a restart, and is unpacked at its first use", async () => {
  const eager = await ensureBunImage(new ImageStore(join(dir, "eager")), () => new Set(), false);
  const first = new ImageStore(join(dir, "lazy"));
  await ensureBunImage(first, () => new Set(), true);
  first.close();
  const store = new ImageStore(join(dir, "lazy"));
  expect(store.list()).toEqual([{ ...eager, deferred: true }]);
  expect(store.hasLayer(eager.layers[0]!)).toBe(false);
  await Promise.all([store.unpack(eager.layers), store.unpack(eager.layers)]);
  expect(existsSync(join(store.lowerDirs(eager)[0]!, "usr/local/bin/bun"))).toBe(true);
});

test("an image that is built on a deferred one unpacks it", async () => {
  const store = new ImageStore(dir);
  const { layers } = await ensureBunImage(store, () => new Set(), true);
  using lease = store.lease();
  expect(await store.addLayers(layers, [undefined], lease)).toEqual(layers);
  expect(store.hasLayer(layers[0]!)).toBe(true);
});
