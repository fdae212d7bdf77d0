// Remembers the digests of large layers by the metadata of their files. A later build then need not
// read unchanged files, such as node_modules, for nodes that still have the layer.
import { createHash } from "node:crypto";
import { lstatSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { digestOf } from "../../api/rules/image-manifest.ts";
import { readText, writeAtomic } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { bytesOf } from "../images/bytes.ts";
import { digestHex } from "../images/oci.ts";
import type { NewFile } from "./image-root.ts";
import type { BuiltLayer } from "./layer.ts";
import { mayHaveWriter, Timestamps } from "./timestamps.ts";

/** A layer of fewer bytes is written in no time. */
const MIN_SIZE = 1 << 20;

const RECORD = /^v2 (\w+) (sha256:[0-9a-f]{64}) (\d+)\n$/;

type Files = readonly [path: string, file: NewFile][];

/** Returns undefined if a change to a file might not change the result. */
function fingerprintOf(files: Files): string | undefined {
  const hash = createHash("sha256");
  const timestamps = new Timestamps();
  for (const [path, { source, type, mode, uid, gid, mtime, linkname, xattrs }] of files) {
    const stats = source === undefined ? undefined : lstatSync(bytesOf(source));
    // Only the entries of an archive come with their attributes.
    if (xattrs !== undefined || (stats && !timestamps.willShowChange(source!, stats)))
      return undefined;
    // Unlike the mtime, the ctime cannot be set back.
    const identity = stats && [stats.dev, stats.ino, stats.size, stats.mtimeMs, stats.ctimeMs];
    hash.update(`${[path, type, mode, uid, gid, mtime, linkname, identity].join("\0")}\0`);
  }
  return hash.digest("hex");
}

/** A build does not depend on the cache, whose directory may be read-only or another user's. */
function ifPossible<T>(useCache: () => T): T | undefined {
  try {
    return useCache();
  } catch (err) {
    logger("kubun").info("Failed to use the cache of layer digests", { err }, 2);
    return undefined;
  }
}

export class LayerDigests {
  /** Whether a layer was returned without its file. */
  wasUsed = false;
  readonly #dir: string;

  constructor(dir: string) {
    this.#dir = dir;
  }

  /**
   * Returns the layer without a file if it is unchanged, and otherwise calls `write`.
   * @param step identifies the build step. Only its last layer is remembered
   */
  layerOf(step: string, files: Files, write: () => BuiltLayer): BuiltLayer<string | undefined> {
    const fingerprint = fingerprintOf(files);
    if (fingerprint === undefined) return write();
    const record = join(this.#dir, digestHex(digestOf(step)));
    const [, known, digest, size] = RECORD.exec(ifPossible(() => readText(record)) ?? "") ?? [];
    if (known === fingerprint) {
      this.wasUsed = true;
      return { digest: digest!, size: Number(size), file: undefined };
    }
    // This comes before the files are read, so that no writer can finish unnoticed in between.
    const isAtRest = !files.some(
      ([, { type, source }]) => type === "file" && source !== undefined && mayHaveWriter(source),
    );
    const layer = write();
    if (isAtRest && layer.size >= MIN_SIZE)
      ifPossible(() => {
        mkdirSync(this.#dir, { recursive: true });
        writeAtomic(record, `v2 ${fingerprint} ${layer.digest} ${layer.size}\n`, 0o600);
      });
    return layer;
  }
}
