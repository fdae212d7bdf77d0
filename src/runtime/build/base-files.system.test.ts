// The files of a base image are the same, whether its layers are unpacked or still packed.
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import * as fc from "fast-check";
import { lacks } from "../../testing/needs.ts";
import { unpackLayer } from "../images/layer.ts";
import { MergedLayers } from "../images/merged-layers.ts";
import { type RandomEntry, rawTar } from "../testing/random-layers.ts";
import { filesOfDirs, filesOfTars } from "./base-files.ts";
import type { ImageFiles } from "./image-root.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-base-files-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));
let n = 0;

/**
 * "a/" is a directory, "a>b" a link to b, "-a" removes a, "a/*" empties a of what is below, and "a"
 * is a file.
 */
function entry(text: string): RandomEntry {
  const removed = /^(.*\/)?-([^/]+)$/.exec(text);
  if (removed) return { name: `${removed[1] ?? ""}.wh.${removed[2]}`, type: "file" };
  if (text.endsWith("/*")) return { name: text.replace("*", ".wh..wh..opq"), type: "file" };
  if (text.endsWith("/"))
    return { name: text.slice(0, -1), type: "directory", mode: 0o700, uid: 7 };
  const [name = "", linkname] = text.split(">");
  return linkname === undefined
    ? { name, type: "file", mode: 0o644 }
    : { name, type: "symlink", linkname };
}

/** Looks up the paths with both readers. */
async function seen(
  layers: readonly string[][],
  paths: readonly string[],
): Promise<[unpacked: string[], packed: string[]]> {
  const directories: string[] = [];
  const tars = layers.map((entries) => rawTar(entries.map(entry)));
  const files = tars.map((tar) => {
    const file = join(dir, `${n++}.tar`);
    writeFileSync(file, tar);
    return file;
  });
  for (const tar of tars) {
    const into = join(dir, `${n++}`);
    mkdirSync(into);
    await unpackLayer(Readable.from([tar]), into, async () => new MergedLayers(directories));
    directories.unshift(into);
  }
  const tell = (image: ImageFiles) =>
    paths.map((path) => {
      const found = image.find(path);
      return `${path} ${found ? `${found.type} ${found.linkname ?? `${found.mode.toString(8)} ${found.uid}`}` : "-"}`;
    });
  return [tell(filesOfDirs(directories)), tell(await filesOfTars(files))];
}

test.skipIf(lacks("root"))("a layer's entry hides a link in the lower layers", async () => {
  const layers = [["data/", "srv>/data", "lib>usr/lib", "lib/so"], ["srv/page"], ["-data"]];
  const told = [
    "/srv directory 700 7",
    "/srv/page file 644 0",
    "/data -",
    "/lib symlink usr/lib",
    "/usr/lib/so file 644 0",
  ];
  const paths = told.map((line) => line.split(" ")[0]!);
  expect(await seen(layers, paths)).toEqual([told, told]);
});

test.skipIf(lacks("root"))("both readers agree on arbitrary layers", async () => {
  const names = ["a", "b", "c"];
  const all = names.flatMap((x) => [
    x,
    ...names.flatMap((y) => [`${x}/${y}`, ...names.map((z) => `${x}/${y}/${z}`)]),
  ]);
  const text = fc
    .tuple(fc.constantFrom(...all), fc.constantFrom("file", "/", "/*", ">b", ">/c", "-"))
    .map(([path, kind]) => {
      if (kind === "-") return path.replace(/[^/]+$/, "-$&");
      return kind === "file" ? path : path + kind;
    });
  await fc.assert(
    fc.property(
      fc.array(fc.array(text, { maxLength: 4 }), { minLength: 1, maxLength: 3 }),
      async (layers) => {
        const paths = all.map((path) => `/${path}`);
        const [unpacked, packed] = await seen(layers, paths).catch((error: Error) => {
          // Both readers reject a symbolic link loop.
          if (error.message.startsWith("too many symbolic links")) return [[], []];
          throw error;
        });
        expect(packed).toEqual(unpacked);
      },
    ),
    { numRuns: 100 },
  );
});
