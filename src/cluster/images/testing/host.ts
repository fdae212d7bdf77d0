// A node's image store in a process that a test can kill. It answers each line of its input with a
// line.
import { realpathSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { readJson, writeAtomic } from "../../../platform/files.ts";
import { importArchive } from "../../../runtime/images/archive.ts";
import { Puller } from "../../../runtime/images/registry.ts";
import { ImageStore } from "../../../runtime/images/store.ts";
import { layerSharing } from "../layer-sharing.ts";

export type StoreRequest =
  | { action: "pull"; name: string; password?: string | undefined; isByUser?: boolean }
  | { action: "load"; file: string }
  | { action: "remove"; name: string }
  /** Replaces the node's container, or removes it. */
  | { action: "run"; name: string | undefined }
  | { action: "collect" }
  | { action: "list" };

export interface StoreResponse {
  error?: string;
  /** The lower directories of each image, by tag, without symbolic links. */
  images: Record<string, string[]>;
}

const [runtimeDir, cacheSize] = process.argv.slice(2) as [string, string];
const store = new ImageStore(
  join(runtimeDir, "runtime/images"),
  layerSharing({ dir: runtimeDir, runtimeDir }, cacheSize),
);
const puller = new Puller(store);
/** As a container does, it outlives the process. */
const containerFile = join(runtimeDir, "container.json");
const inUse = (): Set<string> => new Set(readJson<string[]>(containerFile));

async function pull(name: string, password?: string, isByUser?: boolean): Promise<unknown> {
  const present = store.find(name);
  if (present !== undefined && isByUser) return await store.keep(present);
  const login = { username: "me", auth: "", identityToken: "", registryToken: "" };
  return await puller.pull(name, password ? { ...login, password } : undefined, isByUser);
}

function run(name: string | undefined): void {
  using lease = store.lease();
  const layers = name === undefined ? [] : store.holdLayers(store.find(name)!.layers, lease);
  writeAtomic(containerFile, JSON.stringify(layers));
}

async function perform(request: StoreRequest): Promise<void> {
  if (request.action === "pull") await pull(request.name, request.password, request.isByUser);
  if (request.action === "load") await importArchive(store, request.file);
  if (request.action === "remove") await store.remove(request.name, inUse());
  if (request.action === "run") run(request.name);
  if (request.action === "collect") await store.collect(inUse());
}

for await (const line of createInterface(process.stdin)) {
  const failure = await perform(JSON.parse(line) as StoreRequest).catch((error: Error) => ({
    error: error.message,
  }));
  const present = store.list().filter(({ id }) => store.find(id));
  const images = Object.fromEntries(
    present.flatMap((image) =>
      image.tags.map((tag) => [tag, store.lowerDirs(image).map((dir) => realpathSync(dir))]),
    ),
  );
  process.stdout.write(`${JSON.stringify({ ...failure, images } satisfies StoreResponse)}\n`);
}
