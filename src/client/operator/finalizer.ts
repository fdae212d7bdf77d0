// The finalizer with which an operator holds back the deletion of its objects.
import { deepFreeze } from "../../api/equal.ts";
import type { KubeObject } from "../../api/object.ts";
import { fnv32a } from "../../api/rules/hash.ts";
import { isConflict } from "../../api/status.ts";
import type { Client } from "../client.ts";
import type { Stored } from "../object-types.ts";
import type { Collection } from "../resources.ts";
import { KEY_PREFIX } from "./layout.ts";

const VALID_NAME = /^[a-z\d]([\w.-]{0,61}[a-z\d])?$/i;

/** Objects store this, so the result for a name must never change. */
export function defaultFinalizer(clientName: string): string {
  // What follows a slash in a User-Agent is a version.
  const name = clientName.replace(/\/v?\d.*/, "");
  if (VALID_NAME.test(name)) return `${KEY_PREFIX}${name}`;
  const words = name.slice(0, 50).match(/[a-z\d]+/gi) ?? [];
  return `${KEY_PREFIX}${[...words, fnv32a(name).toString(16)].join("-")}`;
}

interface ManagedFields {
  "f:metadata"?: { "f:finalizers"?: object };
  "f:spec"?: object;
}

const hasSet = (fields: ManagedFields, finalizer: string): boolean =>
  `v:${JSON.stringify(finalizer)}` in (fields["f:metadata"]?.["f:finalizers"] ?? {});

export class Finalizer<T extends KubeObject> {
  readonly #client: Client;
  readonly #of: Collection<T>;
  readonly #name: string;
  /**
   * Stored objects may have this one, which all operators of a kind share. It stays until the object
   * is deleted, because another controller can have chosen the same name.
   */
  readonly #shared: string;

  constructor(client: Client, of: Collection<T>, name = defaultFinalizer(client.name)) {
    this.#client = client;
    this.#of = of;
    this.#name = name;
    this.#shared = `${of.group}/${of.resource}`;
  }

  isOn(object: KubeObject): boolean {
    return (object.metadata.finalizers ?? []).some((name) => this.#isOwn(name, object));
  }

  async add(object: Stored<T>): Promise<Stored<T>> {
    if (this.isOn(object)) return object;
    // The first reconcile must not be able to change its object either.
    return deepFreeze(await this.#set(object, [...(object.metadata.finalizers ?? []), this.#name]));
  }

  /** A conflict does not repeat `finalize`, whose own writes may have caused it. */
  async remove(object: Stored<T>): Promise<void> {
    const { name, namespace, uid } = object.metadata;
    const removeFrom = (current: Stored<T>): Promise<unknown> =>
      this.#set(
        current,
        (current.metadata.finalizers ?? []).filter((each) => !this.#isOwn(each, current)),
      );
    try {
      await removeFrom(object);
    } catch (error) {
      if (!isConflict(error)) throw error;
      const current = await this.#client.in(this.#of, namespace).get(name);
      if (current.metadata.uid === uid) await removeFrom(current);
    }
  }

  /** The finalizers that this operator may have set under an earlier name, or another operator. */
  unclaimedOn(object: KubeObject): string[] {
    return (object.metadata.finalizers ?? []).filter(
      (name) => this.#isDefault(name) && !this.#isOwn(name, object),
    );
  }

  #isDefault(name: string): boolean {
    return name.startsWith(KEY_PREFIX) || name === this.#shared;
  }

  #isOwn(name: string, object: KubeObject): boolean {
    if (name === this.#name) return true;
    if (!object.metadata.deletionTimestamp) return false;
    if (name === this.#shared) return this.#hasSetShared(object);
    // A renamed operator may have run for a while before it was given its earlier finalizer.
    return this.#isDefault(this.#name) && name === defaultFinalizer(this.#client.name);
  }

  #hasSetShared({ metadata }: KubeObject): boolean {
    const [ownManager] = this.#client.name.split("/");
    return (metadata.managedFields ?? []).some(({ manager, operation, fieldsV1 = {} }) => {
      const fields = fieldsV1 as ManagedFields;
      if (operation !== "Update" || !hasSet(fields, this.#shared)) return false;
      // In process, the manager is the client's user, who may also be the object's author.
      return (
        manager === ownManager ||
        (hasSet(fields, defaultFinalizer(this.#client.name)) && !fields["f:spec"])
      );
    });
  }

  /** Sending the resourceVersion turns a concurrent change of the list into a conflict. */
  #set(object: Stored<T>, finalizers: string[]): Promise<Stored<T>> {
    const { name, namespace, resourceVersion } = object.metadata;
    return this.#client
      .in(this.#of, namespace)
      .patch(name, "merge", { metadata: { finalizers, resourceVersion } });
  }
}
