// Tombstones record what `kubun history forget` has erased. Each is a key in etcd, so that every control plane applies it,
// even one that is down at the time or is killed half-way. It covers what was written before the key's revision.
import { TOMBSTONE_PREFIX } from "../storage/author.ts";
import { locate } from "../storage/paths.ts";
import type { ObjectName } from "./query.ts";

/** A tombstone's key below the storage prefix. It has no slash or dot, so it cannot be mistaken for an object's key. */
export const tombstonePath = ({ group, resource, namespace, name }: ObjectName): string =>
  TOMBSTONE_PREFIX + Buffer.from(`${group}/${resource}/${namespace}/${name}`).toString("base64url");

/** The tombstones that would cover a key: its object's and its namespace's. */
export function tombstonesOf(path: string): string[] {
  const object = locate(path);
  return object ? [object, { group: "", resource: "namespaces", namespace: "", name: object.namespace }].map(tombstonePath) : [];
}

export class Tombstones {
  readonly #revisions = new Map<string, number>();
  #newest = 0;

  /** The revision of the newest tombstone, or 0 if there is none. */
  get newest(): number {
    return this.#newest;
  }

  add(path: string, revision: number): void {
    this.#revisions.set(path, Math.max(revision, this.#revisions.get(path) ?? 0));
    this.#newest = Math.max(revision, this.#newest);
  }

  /** Whether what was written to a key at this revision has to be erased. */
  covers(path: string, revision: number): boolean {
    return revision < this.#newest && tombstonesOf(path).some((tombstone) => revision < (this.#revisions.get(tombstone) ?? 0));
  }
}
