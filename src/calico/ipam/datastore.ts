// Reads and writes IPAM objects with compare-and-swap.

import { isObject } from "../../api/equal.ts";
import type { KubeObject } from "../../api/object.ts";
import { ignoreNotFound, isAlreadyExists, isConflict, isNotFound } from "../../api/status.ts";
import { type Collection, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";

/** The number of attempts on conflicts. */
const RETRIES = 100;

type Spec<T> = T extends { spec: infer S } ? S : never;

export class Datastore {
  readonly #transport: ApiTransport;

  constructor(transport: ApiTransport) {
    this.#transport = transport;
  }

  async find<T>(collection: Collection<T>, name: string): Promise<T | undefined> {
    return resource(this.#transport, collection).get(name).catch(ignoreNotFound);
  }

  async list<T>(
    collection: Collection<T>,
    labels: Readonly<Record<string, string>> = {},
  ): Promise<readonly T[]> {
    const labelSelector = Object.entries(labels)
      .map(([key, value]) => `${key}=${value}`)
      .join();
    return (
      await resource(this.#transport, collection).list(labelSelector ? { labelSelector } : {})
    ).items;
  }

  /** Creates an object, and returns false if it already exists. */
  async create<T extends KubeObject>(
    collection: Collection<T>,
    name: string,
    spec: Spec<T>,
    labels?: Record<string, string>,
  ): Promise<boolean> {
    const { group, version, kind } = collection;
    const object = {
      apiVersion: `${group}/${version}`,
      kind,
      metadata: { name, ...(labels ? { labels } : {}) },
      spec,
    };
    try {
      await resource(this.#transport, collection).create(object as unknown as T & object);
      return true;
    } catch (error) {
      if (isAlreadyExists(error)) return false;
      throw error;
    }
  }

  /**
   * Updates a spec, and retries on conflicts. It sends a patch, so that unchanged 64-bit numbers
   * are not rounded.
   * @param updateSpec returns undefined to leave the object alone
   * @returns undefined if the object does not exist
   */
  async updateSpec<T extends KubeObject & { spec: object }>(
    collection: Collection<T>,
    name: string,
    change: (spec: T["spec"]) => T["spec"] | undefined,
  ): Promise<T | undefined> {
    for (let i = 0; i < RETRIES; i++) {
      const found = await this.find(collection, name);
      if (!found) return undefined;
      const next = change(found.spec);
      if (next === undefined || next === found.spec) return found;
      const { resourceVersion, uid } = found.metadata;
      const patch = { metadata: { resourceVersion, uid }, spec: mergePatch(found.spec, next) };
      try {
        return await resource(this.#transport, collection).patch(name, "merge", patch);
      } catch (error) {
        if (!isConflict(error) && !isNotFound(error)) throw error;
      }
    }
    throw new Error(`${collection.kind} ${name}: too many update conflicts`);
  }

  /** Returns false if the object has changed since it was read. */
  async delete<T extends KubeObject>(collection: Collection<T>, found: T): Promise<boolean> {
    const { name = "", uid, resourceVersion } = found.metadata;
    try {
      await resource(this.#transport, collection).delete(name, {
        preconditions: { ...(uid ? { uid } : {}), ...(resourceVersion ? { resourceVersion } : {}) },
      });
      return true;
    } catch (error) {
      if (isConflict(error) || isNotFound(error)) return false;
      throw error;
    }
  }
}

/** Computes a JSON merge patch (RFC 7386). */
function mergePatch(before: object, after: object): Record<string, unknown> {
  const [old, updated] = [before as Record<string, unknown>, after as Record<string, unknown>];
  const removedKeys = Object.keys(old).filter((key) => updated[key] === undefined);
  const changed = Object.entries(updated).filter(
    ([key, value]) => value !== undefined && value !== old[key],
  );
  return Object.fromEntries([
    ...removedKeys.map((key) => [key, null]),
    ...changed.map(([key, value]) => [
      key,
      isObject(value) && isObject(old[key]) ? mergePatch(old[key], value) : value,
    ]),
  ]);
}
