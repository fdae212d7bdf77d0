// How a kind is stored where the store holds other versions than are served.
import { apiVersion, type GroupVersionKind, type KubeObject } from "../../api/object.ts";
import type { Fresh } from "../model/object.ts";

/** How the version that is served becomes the one that is stored, and back. Neither changes what it is given. */
export interface Conversion<T, S> {
  /** Fields in errors, by their names in the stored version, where the client's version has others. */
  readonly errorFields?: Readonly<Record<string, string>>;
  toStored(object: T): S;
  fromStored(object: S): T;
}

/**
 * What stands between a kind and the store where that holds objects of several
 * versions and ages: everybody else sees the version that is asked for.
 */
export interface Versions {
  /** What the version shows of a stored object; undefined where somebody outside has to be asked. */
  show(stored: KubeObject): KubeObject | undefined;
  /** Asks for what several objects look like, in their order. */
  ask?(stored: readonly KubeObject[]): Promise<readonly KubeObject[]>;
  /** Asks for an object in any version, without pruning or defaults. */
  convert?(object: KubeObject, apiVersion: string): Promise<KubeObject>;
  /** The object as it is to be stored. */
  store(object: Fresh): Fresh | Promise<Fresh>;
}

/** For a kind whose versions differ only in their name, as a beta version and its stable successor do. */
export function alikeVersions({ group, version }: GroupVersionKind, storageVersion: string): Versions {
  const [served, stored] = [apiVersion({ group, version }), apiVersion({ group, version: storageVersion })];
  return {
    show: (object) => (object.apiVersion === served ? object : Object.freeze({ ...object, apiVersion: served })),
    store: (object) => ({ ...object, apiVersion: stored }),
  };
}
