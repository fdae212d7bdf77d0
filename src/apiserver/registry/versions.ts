// Interfaces for converting between served and stored API versions.
import { apiVersion, type GroupVersionKind, type KubeObject } from "../../api/object.ts";
import type { MutableObject } from "../model/object.ts";

/** Converts between the served and the storage version, without mutating the input. */
export interface Conversion<T, S> {
  /** Maps storage-version field paths to served-version paths, for validation errors. */
  readonly errorFields?: Readonly<Record<string, string>>;
  toStored(object: T): S;
  fromStored(object: S): T;
}

/**
 * Conversion for kinds whose stored objects may be in several versions, such as custom resources.
 */
export interface VersionConverter {
  /** Converts a stored object to the served version. Returns undefined if that needs a webhook. */
  convertLocally(stored: KubeObject): KubeObject | undefined;
  /** Converts objects through the webhook, preserving their order. */
  convertByWebhook?(stored: readonly KubeObject[]): Promise<readonly KubeObject[]>;
  /** Converts an object to any version, without pruning or defaulting. */
  convert?(object: KubeObject, apiVersion: string): Promise<KubeObject>;
  /** Converts an object from the served version to the storage version. */
  toStorage(object: MutableObject): MutableObject | Promise<MutableObject>;
}

/**
 * Returns a conversion that only changes apiVersion, for kinds whose versions have the same fields,
 * such as v1beta1 and v1.
 */
export function identicalVersions(
  { group, version }: GroupVersionKind,
  storageVersion: string,
): VersionConverter {
  const [served, stored] = [
    apiVersion({ group, version }),
    apiVersion({ group, version: storageVersion }),
  ];
  return {
    convertLocally: (object) =>
      object.apiVersion === served ? object : Object.freeze({ ...object, apiVersion: served }),
    toStorage: (object) => ({ ...object, apiVersion: stored }),
  };
}
