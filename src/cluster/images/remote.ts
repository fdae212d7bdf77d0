// The images of a node on another machine. Calls go through the API server's proxy to the node's
// kubelet, so they need no further port, and are authorized as nodes/proxy.
import { randomUUID } from "node:crypto";
import { createReadStream, statSync } from "node:fs";
import { join } from "node:path";
import type { HttpTransport } from "../../client/http.ts";
import { temporaryDirectory } from "../../platform/temporary-directory.ts";
import { rewriteArchive } from "../../runtime/build/rewrite-archive.ts";
import { readArchive } from "../../runtime/images/archive.ts";
import type { NodeImages } from "../../runtime/targets/target.ts";
import type { ImageCalls } from "./endpoint.ts";

/**
 * Archives are uploaded in chunks of this many bytes, so that no request occupies the API server
 * for long.
 */
const CHUNK = 1 << 19;

const callsTo = (api: HttpTransport, nodeName: string) =>
  async function call<K extends keyof ImageCalls>(
    method: K,
    ...args: Parameters<ImageCalls[K]>
  ): Promise<Awaited<ReturnType<ImageCalls[K]>>> {
    const response = await api.post(`/api/v1/nodes/${nodeName}/proxy/images/${method}`, args);
    const { result, error } = response as {
      result: Awaited<ReturnType<ImageCalls[K]>>;
      error?: string;
    };
    if (error !== undefined) throw new Error(`node ${nodeName}: ${error}`);
    return result;
  };

/** Writes a file on a node. `id` is a UUID. */
export async function appendUpload(
  api: HttpTransport,
  nodeName: string,
  id: string,
  content: AsyncIterable<Uint8Array>,
): Promise<void> {
  const call = callsTo(api, nodeName);
  for await (const bytes of content)
    for (let at = 0; at < bytes.length; at += CHUNK)
      await call("append", id, bytes.subarray(at, at + CHUNK).toBase64());
}

export function remoteImages(api: HttpTransport, nodeName: string): NodeImages {
  const call = callsTo(api, nodeName);
  async function upload(file: string, names: readonly string[]): Promise<string[]> {
    const id = randomUUID();
    await appendUpload(api, nodeName, id, createReadStream(file, { highWaterMark: CHUNK }));
    return call("import", id, names);
  }
  return {
    async import(file, names) {
      if (!statSync(file).isDirectory()) return upload(file, names);
      using temporary = await temporaryDirectory("upload");
      const images = await readArchive(file, temporary.path, names);
      return await upload(rewriteArchive(join(temporary.path, "image.tar"), images), []);
    },
    list: () => call("list"),
    find: (name) => call("find", name),
    // A node that cannot tell gets the whole image.
    layers: () => call("layers").catch(() => undefined),
    remove: (name) => call("remove", name),
    unused: () => call("unused"),
    pull: (name, login) => (login === undefined ? call("pull", name) : call("pull", name, login)),
    transfers: () => call("transfers"),
    [Symbol.asyncDispose]: async () => {},
  };
}
