// Adds layers to a store without an archive or a registry.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { digestOf } from "../../api/rules/image-manifest.ts";
import { extentSource } from "../images/archive.ts";
import type { ImageStore } from "../images/store.ts";

/** Adds the layers of one image, lowest first, and returns their names. */
export async function addTars(
  store: ImageStore,
  tars: readonly Buffer[],
  diffIds = tars.map((tar) => digestOf(tar)),
): Promise<string[]> {
  const dir = mkdtempSync(join(tmpdir(), "kubun-tars-"));
  try {
    const sources = tars.map((tar, i) => {
      const file = join(dir, `${i}.tar`);
      writeFileSync(file, tar);
      return extentSource({ file, start: 0, size: tar.length }, () => {});
    });
    using lease = store.lease();
    return await store.addLayers(diffIds, sources, lease);
  } finally {
    rmSync(dir, { recursive: true });
  }
}
