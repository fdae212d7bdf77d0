// A node's handlers for `kubun image` on another machine. remote.ts is the client.
import { existsSync } from "node:fs";
import { appendFile, mkdir, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { readdirOrEmpty } from "../../platform/files.ts";
import { remoteTarget } from "../../runtime/targets/runtime.ts";
import type { NodeImages } from "../../runtime/targets/target.ts";

export interface ImageCalls extends Omit<NodeImages, "import" | typeof Symbol.asyncDispose> {
  /** Adds bytes, in base64, to the archive with this UUID. */
  append(upload: string, data: string): Promise<void>;
  /** Imports the archive that was uploaded with `append`, then deletes the archive. */
  import(upload: string, names: readonly string[]): Promise<string[]>;
}

/** Milliseconds after which an abandoned upload is deleted. */
const MAX_UPLOAD_AGE = 3_600_000;

async function removeAbandoned(dir: string): Promise<void> {
  for (const name of await readdirOrEmpty(dir)) {
    const found = await stat(join(dir, name)).catch(() => undefined);
    if (found && found.mtimeMs < Date.now() - MAX_UPLOAD_AGE)
      await rm(join(dir, name), { force: true });
  }
}

const uploadsDirOf = (nodeDir: string): string => join(nodeDir, "image-uploads");

/** The file that `append` writes. */
export function uploadPath(nodeDir: string, upload: string): string {
  if (!/^[0-9a-f-]{36}$/.test(upload))
    throw new Error(`invalid upload ID ${JSON.stringify(upload)}`);
  return join(uploadsDirOf(nodeDir), upload);
}

function imageCalls(runtimeSocket: string, nodeDir: string): ImageCalls {
  const uploadsDir = uploadsDirOf(nodeDir);
  const fileOf = (upload: string): string => uploadPath(nodeDir, upload);
  const onNode = async <T>(call: (images: NodeImages) => Promise<T>): Promise<T> => {
    await using images = await remoteTarget(runtimeSocket);
    return await call(images);
  };
  return {
    async append(upload, data) {
      await mkdir(uploadsDir, { recursive: true, mode: 0o700 });
      if (!existsSync(fileOf(upload))) await removeAbandoned(uploadsDir);
      await appendFile(fileOf(upload), Buffer.from(data, "base64"));
    },
    async import(upload, names) {
      const file = fileOf(upload);
      try {
        return await onNode((images) => images.import(file, names));
      } finally {
        await rm(file, { force: true });
      }
    },
    list: () => onNode((images) => images.list()),
    find: (name) => onNode((images) => images.find(name)),
    layers: () => onNode((images) => images.layers()),
    remove: (name) => onNode((images) => images.remove(name)),
    unused: () => onNode((images) => images.unused()),
    pull: (name, login) => onNode((images) => images.pull(name, login)),
    transfers: () => onNode((images) => images.transfers()),
  };
}

/** Returns `{ result }` or `{ error }`. */
export async function handleImageCall(
  runtimeSocket: string,
  nodeDir: string,
  method: string,
  args: unknown,
): Promise<object> {
  const calls = imageCalls(runtimeSocket, nodeDir);
  if (!Object.hasOwn(calls, method) || !Array.isArray(args))
    return { error: `invalid call ${JSON.stringify(method)}` };
  const call = calls[method as keyof ImageCalls] as (...args: unknown[]) => Promise<unknown>;
  return call(...args).then(
    (result) => ({ result }),
    (error: Error) => ({ error: error.message }),
  );
}
