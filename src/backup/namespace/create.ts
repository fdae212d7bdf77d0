// Creates a namespace's objects through the API. It changes only those that have UNFINISHED_LABEL,
// which it gives them itself, so a repeat finishes an interrupted run and overwrites nothing.

import { deepEqual } from "../../api/equal.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type * as meta from "../../api/gen/meta/v1.ts";
import { fieldAt, type KubeObject } from "../../api/object.ts";
import { valuesAt } from "../../api/rules/references/references.ts";
import { ignoreNotFound, isAlreadyExists, isReason, StatusError } from "../../api/status.ts";
import type { ApiTransport, Target, WriteOptions } from "../../client/transport.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { type LiveObjects, NotRestorable, referenceTo } from "./live.ts";
import {
  definitionOf,
  finishingPatch,
  forCreation,
  formsOf,
  isUnfinished,
  lostFields,
  statusFor,
  wasRetired,
} from "./objects.ts";

const AT_ONCE = 16;
/** Milliseconds for a webhook or an API to appear, which the namespace itself may serve. */
const RETRY_TIMEOUT = 60_000;
const WRITE = { fieldManager: "kubun-restore" };
const STRICT: WriteOptions = { ...WRITE, fieldValidation: "Strict" };

export const titleOf = ({ kind, metadata }: KubeObject): string => `${kind} ${metadata.name}`;

const isPassing = (error: unknown): boolean =>
  error instanceof StatusError && (error.status.code! >= 500 || error.status.code === 429);

/** Without these, a StatefulSet would make a new volume, or a pod would run unprotected. */
const isPrecondition = ({ kind }: KubeObject): boolean =>
  kind === "PersistentVolumeClaim" || kind === "NetworkPolicy";

export class Creator {
  /** The saved objects that it has created, or an interrupted restore has. */
  readonly restored = new Set<KubeObject>();
  /** The saved objects that exist, and stay as they are. */
  readonly existing = new Set<KubeObject>();
  readonly failures = new Map<KubeObject, Error>();
  readonly #api: ApiTransport;
  readonly #live: LiveObjects;
  readonly #definitions: readonly KubeObject[];
  readonly #note: (line: string) => void;
  /** By the backup's CRD, whether the cluster's has the same schemas. */
  readonly #isUnchanged = new Map<KubeObject, Promise<boolean>>();
  readonly #unfinished = new Set<KubeObject>();

  /** @param definitions the backup's CRDs */
  constructor(live: LiveObjects, definitions: readonly KubeObject[], note: (line: string) => void) {
    this.#api = live.api;
    this.#live = live;
    this.#definitions = definitions;
    this.#note = note;
  }

  /**
   * @param namespace undefined leaves it as it is
   * @param groups from `inCreationOrder`
   * @param named those of them that the user has named
   */
  async createAll(
    namespace: KubeObject | undefined,
    groups: readonly KubeObject[][],
    named: readonly KubeObject[] = [],
  ): Promise<void> {
    if (namespace) await this.#create(namespace);
    const left = new Set(groups.flat());
    const createLeft = (): Promise<boolean> => this.#createLeft(groups, left);
    await pollUntil(createLeft, { interval: 1000, timeout: RETRY_TIMEOUT });
    for (const object of left.difference(this.failures))
      this.failures.set(object, new Error("it waits for a PVC or a network policy"));
    const finish = (objects: readonly KubeObject[]): Promise<void> =>
      this.#forEach(
        objects.filter((object) => this.#unfinished.has(object)),
        (object) => this.#finish(object),
      );
    // Owners come last, and what was asked for after them, so that a repeat knows them as its own.
    for (const group of groups) await finish(group.filter((object) => !named.includes(object)));
    for (const last of [named, namespace ? [namespace] : []])
      if (this.failures.size === 0) await finish(last);
  }

  /** Takes the objects from `left` that need no other attempt. Returns whether to stop trying. */
  async #createLeft(groups: readonly KubeObject[][], left: Set<KubeObject>): Promise<boolean> {
    for (const group of groups) {
      const objects = group.filter((object) => left.has(object));
      await this.#forEach(objects, (object) => this.#create(object));
      for (const object of objects) if (!isPassing(this.failures.get(object))) left.delete(object);
      if (group.some((object) => this.failures.has(object) && isPrecondition(object))) break;
    }
    return !this.failures.values().some(isPassing);
  }

  async #forEach(objects: readonly KubeObject[], work: (object: KubeObject) => Promise<void>) {
    const queue = objects.values();
    const worker = async (): Promise<void> => {
      for (const object of queue) {
        this.failures.delete(object);
        await work(object).catch((error: Error) => {
          // Without a connection, every other object would fail too.
          if (!(error instanceof StatusError || error instanceof NotRestorable)) throw error;
          this.failures.set(object, error);
        });
      }
    };
    await Promise.all(Array.from({ length: AT_ONCE }, worker));
  }

  async #waitUntilServed(definition: KubeObject): Promise<void> {
    const group = fieldAt(definition, "spec.group");
    const kind = fieldAt(definition, "spec.names.kind") as string;
    const version = valuesAt(definition, "spec.versions.served").find(({ value }) => value);
    const isServed = (): Promise<unknown> => {
      this.#live.forgetResources();
      return this.#live.resourceOf(`${group}/${version!.parent.name}`, kind);
    };
    if (version) await pollUntil(isServed, { interval: 100, timeout: RETRY_TIMEOUT });
  }

  /** What the backup's own schema drops was out of every client's sight already, and is no loss. */
  #hasSameSchema(definition: KubeObject): Promise<boolean> {
    return this.#isUnchanged.getOrInsertComputed(definition, async () => {
      const live = await this.#live.find(referenceTo(definition));
      return deepEqual(
        fieldAt(definition, "spec.versions"),
        live && fieldAt(live, "spec.versions"),
      );
    });
  }

  async #create(saved: KubeObject): Promise<void> {
    const target = await this.#live.targetOf(referenceTo(saved));
    let live = await this.#api.get(target).catch(ignoreNotFound);
    if (live?.metadata.deletionTimestamp) throw new NotRestorable("it is still being deleted");
    if (!live && (await wasRetired(saved, this.#live))) return;
    const isNew = !live;
    const definition = definitionOf(saved, this.#definitions);
    const options = definition && (await this.#hasSameSchema(definition)) ? WRITE : STRICT;
    live ??= await this.#post(target, saved, options);
    if (!isUnfinished(live)) return await this.#leave(saved, target);
    this.restored.add(saved);
    if (saved.kind === "CustomResourceDefinition") await this.#waitUntilServed(saved);
    // Strict validation does not see what a feature gate or the stored version's schema drops.
    const content = { ...forCreation(saved), metadata: null, status: null };
    const lost = options === STRICT ? lostFields(content, live).join(", ") : "";
    if (lost) throw new NotRestorable(`this cluster has dropped ${lost}: fix that, and delete it`);
    const status = statusFor(saved, live, definition !== undefined);
    // An operator may have written a newer status since an interrupted run.
    if (status && (isNew || saved.kind === "Job" || !("status" in live)))
      await this.#api
        .patch({ ...target, subresource: "status" }, "merge", { status }, options)
        // Without that subresource, the object was created with its status.
        .catch(ignoreNotFound);
    this.#unfinished.add(saved);
  }

  async #post(
    target: Target & { name: string },
    saved: KubeObject,
    options: WriteOptions,
  ): Promise<KubeObject> {
    const forms = formsOf(forCreation(saved));
    for (let i = 0; ; i++)
      try {
        const created = await this.#api.create({ ...target, name: undefined }, forms[i]!, options);
        if (i > 0) this.#note(`${titleOf(saved)} has another cluster IP or other node ports now.`);
        return created;
      } catch (error) {
        if (isAlreadyExists(error)) return await this.#api.get(target);
        if (!isReason(error, "Invalid") || i === forms.length - 1) throw error;
      }
  }

  /** A controller gives a new namespace its default ServiceAccount at once, but an empty one. */
  async #leave(saved: KubeObject, target: Target & { name: string }) {
    const isInNewNamespace = this.#unfinished.values().next().value?.kind === "Namespace";
    if (titleOf(saved) !== "ServiceAccount default" || !isInNewNamespace)
      return void this.existing.add(saved);
    const { metadata, ...fields } = saved as core.ServiceAccount;
    const { labels, annotations } = metadata;
    await this.#api.patch(target, "merge", { ...fields, metadata: { labels, annotations } }, WRITE);
    this.restored.add(saved);
  }

  async #finish(saved: KubeObject): Promise<void> {
    const owners: meta.OwnerReference[] = [];
    for (const reference of saved.metadata.ownerReferences ?? []) {
      const owner = await this.#live.find(reference);
      if (owner) owners.push({ ...reference, uid: owner.metadata.uid! });
      // A repeat gives it this owner. A reference to none would have the object deleted.
      else if (this.failures.keys().some(({ metadata }) => metadata.uid === reference.uid)) return;
    }
    const patch = finishingPatch(saved, owners.length > 0 ? owners : undefined);
    const target = await this.#live.targetOf(referenceTo(saved));
    // A finished Job may be past its ttlSecondsAfterFinished.
    await this.#api.patch(target, "merge", patch, WRITE).catch(ignoreNotFound);
  }
}
