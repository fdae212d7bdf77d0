// A node's image store in a process that a test can kill. It answers each line of its input with a
// line.
import { join } from "node:path";
import { createInterface } from "node:readline";
import { importArchive } from "../../../runtime/images/archive.ts";
import { Puller } from "../../../runtime/images/registry.ts";
import { ImageStore } from "../../../runtime/images/store.ts";
import { layerSharing } from "../layer-sharing.ts";

export type StoreRequest =
  | { action: "pull"; name: string; password?: string | undefined }
  | { action: "load"; file: string }
  | { action: "remove"; name: string }
  | { action: "list" };

export interface StoreResponse {
  error?: string;
  /** The lower directories of each image, by tag. */
  images: Record<string, string[]>;
}

const runtimeDir = process.argv[2]!;
const store = new ImageStore(
  join(runtimeDir, "runtime/images"),
  layerSharing({ dir: runtimeDir, runtimeDir }),
);
const puller = new Puller(store);

async function perform(request: StoreRequest): Promise<void> {
  if (request.action === "load") await importArchive(store, request.file);
  if (request.action === "remove") await store.remove(request.name);
  if (request.action !== "pull") return;
  const { name, password } = request;
  await puller.pull(
    name,
    password
      ? { username: "me", password, auth: "", identityToken: "", registryToken: "" }
      : undefined,
  );
}

for await (const line of createInterface(process.stdin)) {
  const failure = await perform(JSON.parse(line) as StoreRequest).catch((error: Error) => ({
    error: error.message,
  }));
  const images = Object.fromEntries(
    store.list().flatMap((image) => image.tags.map((tag) => [tag, store.lowerDirs(image)])),
  );
  process.stdout.write(`${JSON.stringify({ ...failure, images } satisfies StoreResponse)}\n`);
}
