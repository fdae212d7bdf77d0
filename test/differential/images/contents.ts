// What an image archive amounts to: its configuration, and the files that a container of it sees.
import { createHash } from "node:crypto";
import { createReadStream, mkdtempSync, rmSync } from "node:fs";
import { posix } from "node:path";
import { readArchive } from "../../../src/runtime/images/archive.ts";
import { decompressed } from "../../../src/runtime/images/compression.ts";
import { tarEntries } from "../../../src/runtime/images/tar-reader.ts";
import type { Difference } from "../findings.ts";

/** By "config.FIELD" or by path. */
export type Contents = Map<string, string>;

/** Fields that say where a builder made the image, or that matter only on Windows. */
const builderFields = ["ArgsEscaped", "Hostname", "Image"];

const isEmpty = (value: unknown): boolean =>
  !value || (typeof value === "object" && Object.keys(value).length === 0);
const sorted = (value: unknown): unknown =>
  typeof value === "object" && !Array.isArray(value) ? Object.entries(value!).sort() : value;

async function applyLayer(contents: Contents, layer: string): Promise<void> {
  const removeBelow = (path: string) => {
    for (const other of contents.keys()) if (other.startsWith(`${path}/`)) contents.delete(other);
  };
  const pathOf = (name: string): string => posix.resolve("/", name);
  for await (const entry of tarEntries(await decompressed(createReadStream(layer)))) {
    const { type, mode, uid, gid, linkname } = entry;
    const path = pathOf(entry.name).replace(/\/\.wh\.\.wh\.\.opq$/, "/");
    const target = path.replace(/\/\.wh\.([^/]+)$/, "/$1");
    if (path === "/") continue;
    if (type !== "directory") removeBelow(target.replace(/\/$/, ""));
    if (target !== path) contents.delete(target);
    if (target !== path || path.endsWith("/")) continue;
    const hash = createHash("sha256");
    for await (const { bytes } of entry.content()) hash.update(bytes);
    const detail =
      type === "symlink"
        ? linkname
        : `${(mode & 0o7777).toString(8)} ${type === "file" ? hash.digest("hex").slice(0, 8) : ""}`;
    contents.set(
      path,
      type === "link" ? contents.get(pathOf(linkname))! : `${type} ${uid}:${gid} ${detail}`.trim(),
    );
  }
}

export async function contentsOf(archive: string): Promise<Contents> {
  const dir = mkdtempSync(`${archive}-`);
  try {
    const { image, layers } = (await readArchive(archive, dir, ["image"]))[0]!;
    const { config, architecture, os, author } = image.config;
    const fields = Object.entries({ ...config, architecture, os, author }).filter(
      ([name, value]) => !builderFields.includes(name) && !isEmpty(value),
    );
    const contents: Contents = new Map(
      fields.map(([name, value]) => [`config.${name}`, JSON.stringify(sorted(value))]),
    );
    for (const layer of layers) await applyLayer(contents, layer!);
    return contents;
  } finally {
    rmSync(dir, { recursive: true });
  }
}

export const differences = (ours: Contents, upstream: Contents): Difference[] =>
  [...new Set([...ours.keys(), ...upstream.keys()])]
    .filter((path) => ours.get(path) !== upstream.get(path))
    .map((path) => ({
      path,
      ours: ours.get(path) ?? "nothing",
      upstream: upstream.get(path) ?? "nothing",
    }));
