// The image of the job benchmark: directories of this machine's /usr, in a fixed order that mixes
// programs, libraries, sources and documents. It is written once, below .cache/.
import { createHash, hash, randomBytes } from "node:crypto";
import {
  createReadStream,
  createWriteStream,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import { type Descriptor, digestOf, MediaType } from "../../src/api/rules/image-manifest.ts";
import { MIB } from "../../src/platform/byte-size.ts";
import { TarFile } from "../../src/runtime/build/tar-file.ts";
import { toByteString } from "../../src/runtime/images/bytes.ts";
import { architecture } from "../../src/runtime/images/oci.ts";
import { ok, root } from "../cluster.ts";

export const IMAGE_NAME = "job:1";
const SOURCE = "/usr";

export interface JobImage {
  /** As `docker save` writes it, and the same after a change in the last layer. */
  archive: string;
  changedArchive: string;
  /** The uncompressed layers. */
  layers: string[];
  /** The files that a registry serves, by digest or tag. */
  blobs: Record<string, string>;
  layerDigests: string[];
}

interface Layer {
  file: string;
  diffId: string;
}

interface SourceFile {
  path: string;
  size: number;
  mode: number;
}

/** The regular files below SOURCE, those of a directory together. */
async function listSource(): Promise<string[]> {
  const paths = (await ok(["find", SOURCE, "-xdev", "-type", "f", "-print0"])).split("\0");
  const directories = Map.groupBy(paths.sort(), (path) => hash("sha1", dirname(path)));
  return [...directories.keys()].sort().flatMap((key) => directories.get(key)!);
}

/** Yields the files without end. */
function* cycle(paths: readonly string[]): Generator<SourceFile, never> {
  for (;;)
    for (const path of paths) {
      // A name that is not UTF-8 is not found again.
      const stats = statSync(path, { throwIfNoEntry: false });
      if (stats !== undefined) yield { path, size: stats.size, mode: stats.mode & 0o777 };
    }
}

function writeLayer(
  file: string,
  top: string,
  mebibytes: number,
  source: Iterator<SourceFile, never>,
): Layer {
  using tar = new TarFile(file);
  const added = new Set<string>();
  const addDirectory = (name: string): void => {
    if (name === "." || added.has(name)) return;
    addDirectory(dirname(name));
    added.add(name);
    tar.add({ name: `${toByteString(name)}/`, type: "directory", mode: 0o755 });
  };
  addDirectory(top);
  tar.add(
    { name: `${top}/busybox`, type: "file", mode: 0o755 },
    readFileSync(Bun.which("busybox")!),
  );
  tar.add({ name: `${top}/version`, type: "file", mode: 0o644 }, randomBytes(16));
  let round = 0;
  for (let left = mebibytes * MIB; left > 0;) {
    const { path, size, mode } = source.next().value;
    // One huge file would leave no room for the small ones, which cost the most.
    if (size > (mebibytes * MIB) / 4) continue;
    if (added.has(`${top}/${round}${path}`)) round++;
    const name = `${top}/${round}${path}`;
    addDirectory(dirname(name));
    added.add(name);
    tar.addFile({ name: toByteString(name), type: "file", mode }, path, size);
    left -= size;
  }
  return { file, diffId: tar.finish() };
}

function configOf(layers: readonly Layer[]): Buffer {
  const rootfs = { type: "layers", diff_ids: layers.map(({ diffId }) => diffId) };
  return Buffer.from(
    JSON.stringify({
      architecture,
      os: "linux",
      config: { Cmd: ["/app/busybox", "sleep", "3600"] },
      rootfs,
    }),
  );
}

function writeArchive(file: string, layers: readonly Layer[]): string {
  using tar = new TarFile(file);
  const names = layers.map(({ diffId }) => `${diffId.slice(7)}/layer.tar`);
  for (const [i, layer] of layers.entries())
    tar.addFile({ name: names[i]!, type: "file" }, layer.file, statSync(layer.file).size);
  tar.add({ name: "config.json", type: "file" }, configOf(layers));
  const manifest = [{ Config: "config.json", RepoTags: [IMAGE_NAME], Layers: names }];
  tar.add({ name: "manifest.json", type: "file" }, Buffer.from(JSON.stringify(manifest)));
  tar.finish();
  return file;
}

async function compress({ file }: Layer): Promise<Descriptor> {
  const hash = createHash("sha256");
  const gzip = createGzip({ level: 3, chunkSize: MIB }).on("data", (chunk: Buffer) =>
    hash.update(chunk),
  );
  await pipeline(
    createReadStream(file, { highWaterMark: MIB }),
    gzip,
    createWriteStream(`${file}.gz`),
  );
  return {
    mediaType: MediaType.layerGzip,
    digest: `sha256:${hash.digest("hex")}`,
    size: statSync(`${file}.gz`).size,
  };
}

export async function jobImage(mebibytes: number): Promise<JobImage> {
  const dir = join(root, ".cache/bench-job", `usr-${mebibytes}`);
  const index = join(dir, "image.json");
  if (existsSync(index)) return JSON.parse(readFileSync(index, "utf8")) as JobImage;
  console.error(`writing an image of ${mebibytes} MiB to ${dir}`);
  rmSync(dir, { recursive: true, force: true });
  mkdirSync(dir, { recursive: true });
  const source = cycle(await listSource());
  const base = [
    writeLayer(join(dir, "0.tar"), "usr", 0.4 * mebibytes, source),
    writeLayer(join(dir, "1.tar"), "opt", 0.59 * mebibytes, source),
  ];
  const layers = [...base, writeLayer(join(dir, "2.tar"), "app", 1, source)];
  const descriptors = await Promise.all(layers.map(compress));
  const config = configOf(layers);
  const configDescriptor = {
    mediaType: MediaType.config,
    digest: digestOf(config),
    size: config.length,
  };
  const manifest = JSON.stringify({
    schemaVersion: 2,
    mediaType: MediaType.manifest,
    config: configDescriptor,
    layers: descriptors,
  });
  writeFileSync(join(dir, "config.json"), config);
  writeFileSync(join(dir, "manifest.json"), manifest);
  const image: JobImage = {
    archive: writeArchive(join(dir, "image.tar"), layers),
    changedArchive: writeArchive(join(dir, "changed.tar"), [
      ...base,
      writeLayer(join(dir, "3.tar"), "app", 1, source),
    ]),
    layers: layers.map(({ file }) => file),
    blobs: {
      ...Object.fromEntries(descriptors.map(({ digest }, i) => [digest, `${layers[i]!.file}.gz`])),
      [digestOf(config)]: join(dir, "config.json"),
      [digestOf(manifest)]: join(dir, "manifest.json"),
      "1": join(dir, "manifest.json"),
    },
    layerDigests: descriptors.map(({ digest }) => digest),
  };
  writeFileSync(index, JSON.stringify(image));
  return image;
}
