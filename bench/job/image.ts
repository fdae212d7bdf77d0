// The image of the job benchmark. Like a language's runtime image, it has many small files and a
// few large ones, and compresses to about two fifths. It is written once, below .cache/.
import { createHash, randomFillSync } from "node:crypto";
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
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import { type Descriptor, digestOf, MediaType } from "../../src/api/rules/image-manifest.ts";
import { MIB } from "../../src/platform/byte-size.ts";
import { TarFile } from "../../src/runtime/build/tar-file.ts";
import { architecture } from "../../src/runtime/images/oci.ts";
import { root } from "../cluster.ts";

export const IMAGE_NAME = "job:1";
const FILES_PER_MIB = 30;
const FILES_PER_DIRECTORY = 8;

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

/** Of every 64 bytes, 20 are random. */
function content(size: number): Buffer {
  const bytes = randomFillSync(Buffer.allocUnsafe(size));
  for (let at = 0; at < size; at += 64)
    bytes.fill(97 + (bytes[at]! & 7), at, Math.min(size, at + 44));
  return bytes;
}

function writeLayer(file: string, top: string, mebibytes: number): Layer {
  using tar = new TarFile(file);
  tar.add({ name: `${top}/`, type: "directory", mode: 0o755 });
  tar.add(
    { name: `${top}/busybox`, type: "file", mode: 0o755 },
    readFileSync(Bun.which("busybox")!),
  );
  for (let i = 0; i < mebibytes * FILES_PER_MIB; i++) {
    const parent = `${top}/package${Math.floor(i / 400)}`;
    const directory = `${parent}/lib${Math.floor(i / FILES_PER_DIRECTORY)}`;
    if (i % 400 === 0) tar.add({ name: `${parent}/`, type: "directory", mode: 0o755 });
    if (i % FILES_PER_DIRECTORY === 0)
      tar.add({ name: `${directory}/`, type: "directory", mode: 0o755 });
    // One file in 200 has 60% of the bytes.
    const size = (MIB / FILES_PER_MIB) * (i % 200 === 199 ? 120 : 0.8 * Math.random());
    tar.add({ name: `${directory}/file${i}`, type: "file", mode: 0o644 }, content(Math.ceil(size)));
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
  const dir = join(root, ".cache/bench-job", `${mebibytes}`);
  const index = join(dir, "image.json");
  if (existsSync(index)) return JSON.parse(readFileSync(index, "utf8")) as JobImage;
  console.error(`writing an image of ${mebibytes} MiB to ${dir}`);
  rmSync(dir, { recursive: true, force: true });
  mkdirSync(dir, { recursive: true });
  const base = [
    writeLayer(join(dir, "0.tar"), "usr", 0.4 * mebibytes),
    writeLayer(join(dir, "1.tar"), "opt", 0.59 * mebibytes),
  ];
  const layers = [...base, writeLayer(join(dir, "2.tar"), "app", 1)];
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
      writeLayer(join(dir, "3.tar"), "app", 1),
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
