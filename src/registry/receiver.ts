// A short-lived registry that takes one image from a local program, without the blobs that its
// owner does not need. A client skips a blob that the registry says it has.
import { join } from "node:path";
import { errorCode } from "../platform/errors.ts";
import { Registry } from "./registry.ts";
import { Storage } from "./storage.ts";

const REPOSITORY = "kubun-build";
/**
 * Docker remembers the compressed digest of a layer by the registry's address, so each build tries
 * the same ports. They are above Linux's ephemeral ones.
 */
const PORTS = [62_500, 62_501, 62_502, 62_503, 0];

class PartialStorage extends Storage {
  isUnwanted: (digest: string) => boolean = () => false;

  override blob(repository: string, digest: string): { path: string; size: number } | undefined {
    const stored = super.blob(repository, digest);
    return stored ?? (this.isUnwanted(digest) ? { path: "", size: 1 } : undefined);
  }
}

export class Receiver implements AsyncDisposable {
  /** The name to push the image to. */
  readonly reference: string;
  readonly #registry: Registry;
  readonly #storage: PartialStorage;
  readonly #tag: string = crypto.randomUUID();

  private constructor(registry: Registry, storage: PartialStorage) {
    this.#registry = registry;
    this.#storage = storage;
    this.reference = `127.0.0.1:${new URL(registry.address!).port}/${REPOSITORY}:${this.#tag}`;
  }

  /**
   * @param users the UIDs that may push
   * @param isUnwanted whether to claim to have a blob
   */
  static async start(
    parent: string,
    users: readonly number[],
    isUnwanted: (digest: string) => boolean,
  ): Promise<Receiver> {
    const dir = join(parent, "received");
    const storage = Object.assign(new PartialStorage(dir), { isUnwanted });
    const source = { list: async () => [], export: () => Promise.reject(new Error("no images")) };
    for (let i = 0; ; i++) {
      const registry = new Registry({ dir, storage, port: PORTS[i]!, source, users });
      try {
        await registry.start();
        return new Receiver(registry, storage);
      } catch (error) {
        if (errorCode((error as Error).cause) !== "EADDRINUSE" || PORTS[i] === 0) throw error;
      }
    }
  }

  /** A manifest or an index that was pushed; by default the one of `reference`. */
  manifest(digest = this.#storage.resolveTag(REPOSITORY, this.#tag)): Buffer | undefined {
    return digest === undefined ? undefined : this.#storage.manifest(REPOSITORY, digest)?.bytes;
  }

  /** The file of a blob, if it was sent. */
  file(digest: string): string | undefined {
    return this.#storage.blob(REPOSITORY, digest)?.path || undefined;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#registry.stop();
  }
}
