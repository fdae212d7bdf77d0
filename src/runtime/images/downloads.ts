// Downloads layers into files that are read while they grow. The file lets a slow connection and a
// slow disk each go at its own pace without buffering in memory, and lets the next pull resume a
// failed download.
import { writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { Descriptor } from "../../api/rules/image-manifest.ts";
import { logger } from "../../platform/log.ts";
import type { LayerBlob } from "./add-layers.ts";
import { download } from "./download.ts";
import { DigestMismatch } from "./errors.ts";
import { embedded } from "./oci.ts";
import type { Session } from "./session.ts";

/** Milliseconds to keep a partial download for the next pull. */
const PARTIAL_DOWNLOAD_TTL = 3_600_000;

/** Removes a directory. Leftovers are removed when the store is next opened. */
const discard = (dir: string): Promise<void> =>
  rm(dir, { recursive: true, force: true }).catch((error: unknown) =>
    logger("cri-runtime").warn("Failed to remove a download", { directory: dir, err: error }),
  );

export class Downloads {
  readonly #makeTempDir: () => string;
  /** Directories of partial downloads, by digest. */
  readonly #partial = new Map<string, string>();

  constructor(makeTempDir: () => string) {
    this.#makeTempDir = makeTempDir;
  }

  /** @param onProgress gets the length of each chunk */
  start(
    session: Session,
    layer: Descriptor,
    signal: AbortSignal,
    onProgress: (bytes: number) => void,
  ): LayerBlob {
    const dir = this.#partial.get(layer.digest) ?? this.#makeTempDir();
    this.#partial.delete(layer.digest);
    const file = join(dir, "blob");
    let length = 0;
    let hasEnded = false;
    let wakeReader = (): void => {};
    const onData = (bytes: number): void => {
      length += bytes;
      onProgress(bytes);
      wakeReader();
    };
    const fetchBlob = async (): Promise<void> => {
      const content = embedded(layer);
      if (content === undefined) return download(session, layer, file, signal, onData);
      writeFileSync(file, content);
      onData(content.length);
    };
    const fetched = fetchBlob().finally(() => {
      hasEnded = true;
      wakeReader();
    });
    const isResumable = fetched.then(
      () => false,
      (error: NodeJS.ErrnoException) =>
        !(error instanceof DigestMismatch) && error.code !== "ENOSPC",
    );
    return {
      file,
      start: 0,
      async bytesAfter(offset) {
        while (length <= offset && !hasEnded)
          await new Promise<void>((resolve) => (wakeReader = resolve));
        if (hasEnded) await fetched;
        return length - offset;
      },
      waitForEnd: () => fetched,
      [Symbol.asyncDispose]: async () =>
        (await isResumable) ? this.#keep(layer.digest, dir) : discard(dir),
    };
  }

  async #keep(digest: string, dir: string): Promise<void> {
    if (this.#partial.has(digest)) return discard(dir);
    this.#partial.set(digest, dir);
    const forget = (): void => {
      if (this.#partial.get(digest) !== dir) return;
      this.#partial.delete(digest);
      void discard(dir);
    };
    setTimeout(forget, PARTIAL_DOWNLOAD_TTL).unref();
  }
}
