// Interfaces for converting between served and stored API versions.
import { apiVersion, type GroupVersionKind, type KubeObject } from "../../api/object.ts";
import type { MutableObject } from "../model/object.ts";

/** Converts between the served and the storage version, without mutating the input. */
export interface Conversion<T, S> {
  /** Fields in errors, by their names in the stored version, where the client's version has others. */
  readonly errorFields?: Readonly<Record<string, string>>;
  toStored(object: T): S;
  fromStored(object: S): T;
}

/** Conversion for kinds whose stored objects may be in several versions, such as custom resources. */
export interface Versions {
  /** Converts a stored object to the served version. Returns undefined if that needs a webhook. */
  convertLocally(stored: KubeObject): KubeObject | undefined;
  /** Converts objects through the webhook, preserving their order. */
  convertByWebhook?(stored: readonly KubeObject[]): Promise<readonly KubeObject[]>;
  /** Converts an object to any version, without pruning or defaulting. */
  convert?(object: KubeObject, apiVersion: string): Promise<KubeObject>;
  /** The object as it is to be stored. */
  toStorage(object: MutableObject): MutableObject | Promise<MutableObject>;
}

/** For a kind whose versions differ only in their name, as a beta version and its stable successor do. */
export function identicalVersions({ group, version }: GroupVersionKind, storageVersion: string): Versions {
  const [served, stored] = [apiVersion({ group, version }), apiVersion({ group, version: storageVersion })];
  return {
    convertLocally: (object) => (object.apiVersion === served ? object : Object.freeze({ ...object, apiVersion: served })),
    toStorage: (object) => ({ ...object, apiVersion: stored }),
  };
}
