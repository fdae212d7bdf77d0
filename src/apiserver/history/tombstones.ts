// Tombstones record what `kubun history forget` has erased. Each is a key in etcd, so that every
// control plane applies it, even one that is down at the time or is killed half-way. A tombstone
// erases the changes made before its own revision.
import { TOMBSTONE_PREFIX } from "../storage/author.ts";
import { parseStoragePath } from "../storage/paths.ts";
import type { ObjectName } from "./query.ts";

/**
 * A tombstone's key below the storage prefix. It has no slash or dot, so it cannot be mistaken for
 * an object's key.
 */
export const tombstonePath = ({ group, resource, namespace, name }: ObjectName): string =>
  TOMBSTONE_PREFIX + Buffer.from(`${group}/${resource}/${namespace}/${name}`).toString("base64url");

/**
 * Returns the paths of the two tombstones that can erase a key's history: one for the object and
 * one for its namespace.
 */
export function tombstonesOf(path: string): string[] {
  const object = parseStoragePath(path);
  return object
    ? [object, { group: "", resource: "namespaces", namespace: "", name: object.namespace }].map(
        tombstonePath,
      )
    : [];
}

export class Tombstones {
  readonly #revisions = new Map<string, number>();
  #newest = 0;

  /** The revision of the newest tombstone, or 0 if there is none. */
  get newestRevision(): number {
    return this.#newest;
  }

  add(path: string, revision: number): void {
    this.#revisions.set(path, Math.max(revision, this.#revisions.get(path) ?? 0));
    this.#newest = Math.max(revision, this.#newest);
  }

  /** Whether a tombstone erases the value that was written to `path` at `revision`. */
  covers(path: string, revision: number): boolean {
    return (
      revision < this.#newest &&
      tombstonesOf(path).some((tombstone) => revision < (this.#revisions.get(tombstone) ?? 0))
    );
  }
}
