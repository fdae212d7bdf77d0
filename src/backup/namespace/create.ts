// Creates a namespace's objects through the API. It changes only those that have UNFINISHED_LABEL,
// which it gives them itself, so a repeat finishes an interrupted run and overwrites nothing.
import type * as core from "../../api/gen/core/v1.ts";
import type * as meta from "../../api/gen/meta/v1.ts";
import { fieldAt, type KubeObject, parseApiVersion } from "../../api/object.ts";
import { groupKindOf } from "../../api/rules/references/objects.ts";
import { ignoreNotFound, isAlreadyExists, isReason, StatusError } from "../../api/status.ts";
import type { ApiTransport, Target } from "../../client/transport.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import {
  controllerOf,
  finishingPatch,
  forCreation,
  formsOf,
  isRevisionOrRun,
  isUnfinished,
  statusFor,
} from "./objects.ts";

const AT_ONCE = 16;
/** Milliseconds for a webhook or an API to appear, which the namespace itself may serve. */
const RETRY_TIMEOUT = 60_000;
const WRITE = { fieldManager: "kubun-restore" };

type Reference = Pick<meta.OwnerReference, "apiVersion" | "kind" | "name">;

const referenceTo = ({ apiVersion, kind, metadata }: KubeObject): Reference => ({
  apiVersion: apiVersion!,
  kind: kind!,
  name: metadata.name!,
});

export const titleOf = ({ kind, metadata }: KubeObject): string => `${kind} ${metadata.name}`;

class NotServed extends Error {}

const isPassing = (error: unknown): boolean =>
  error instanceof StatusError && (error.status.code! >= 500 || error.status.code === 429);

/** Without these, a StatefulSet would make a new volume, or a pod would run unprotected. */
const isPrecondition = ({ kind }: KubeObject): boolean =>
  kind === "PersistentVolumeClaim" || kind === "NetworkPolicy";

export class Creator {
  /** The saved objects that it has created or completed. */
  readonly restored = new Set<KubeObject>();
  /** The saved objects that exist, and stay as they are. */
  readonly existing = new Set<KubeObject>();
  readonly failures = new Map<KubeObject, Error>();
  readonly #api: ApiTransport;
  readonly #namespace: string;
  readonly #definitions: readonly KubeObject[];
  readonly #note: (line: string) => void;
  /** By API version. */
  readonly #served = new Map<string, Promise<meta.APIResource[]>>();
  readonly #unfinished = new Set<KubeObject>();

  /** @param definitions the backup's CRDs */
  constructor(
    api: ApiTransport,
    namespace: string,
    definitions: readonly KubeObject[],
    note: (line: string) => void,
  ) {
    this.#api = api;
    this.#namespace = namespace;
    this.#definitions = definitions;
    this.#note = note;
  }

  /** @param groups from `inCreationOrder` */
  async createAll(namespace: KubeObject, groups: readonly KubeObject[][]): Promise<void> {
    await this.#create(namespace);
    const all = groups.flat();
    await this.#createDefinitions(all);
    const left = new Set(all);
    const createLeft = (): Promise<boolean> => this.#createLeft(groups, left);
    await pollUntil(createLeft, { interval: 1000, timeout: RETRY_TIMEOUT });
    for (const object of left.difference(this.failures))
      this.failures.set(object, new Error("it waits for a PVC or a network policy"));
    // Owners come last, and the namespace after them, so that a repeat knows them as its own.
    for (const group of [...groups, [namespace]])
      await this.#forEach(
        group.filter((object) => this.#unfinished.has(object)),
        (object) => this.#finish(object),
      );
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
          if (!(error instanceof StatusError || error instanceof NotServed)) throw error;
          this.failures.set(object, error);
        });
      }
    };
    await Promise.all(Array.from({ length: AT_ONCE }, worker));
  }

  #resourcesOf(apiVersion: string): Promise<meta.APIResource[]> {
    return this.#served.getOrInsertComputed(apiVersion, async () => {
      const path = `${apiVersion === "v1" ? "/api" : "/apis"}/${apiVersion}`;
      const list = await this.#api.raw(path).catch(ignoreNotFound);
      return (list as meta.APIResourceList | undefined)?.resources ?? [];
    });
  }

  async #targetOf({ apiVersion, kind, name }: Reference): Promise<Target & { name: string }> {
    const served = await this.#resourcesOf(apiVersion);
    const found = served.find((each) => each.kind === kind && !each.name.includes("/"));
    if (!found) throw new NotServed(`the cluster does not serve the kind ${kind} in ${apiVersion}`);
    const namespace = found.namespaced ? this.#namespace : undefined;
    return { ...parseApiVersion(apiVersion), resource: found.name, namespace, name };
  }

  async #find(reference: Reference): Promise<KubeObject | undefined> {
    try {
      return await this.#api.get(await this.#targetOf(reference));
    } catch (error) {
      return error instanceof NotServed ? undefined : ignoreNotFound(error);
    }
  }

  #definitionOf(object: KubeObject): KubeObject | undefined {
    return this.#definitions.find(
      (each) =>
        `${fieldAt(each, "spec.group")}/${fieldAt(each, "spec.names.kind")}` ===
        groupKindOf(object),
    );
  }

  /** The CRDs that the objects need may have been deleted with the namespace's chart. */
  async #createDefinitions(objects: readonly KubeObject[]): Promise<void> {
    for (const [sample] of Map.groupBy(objects, groupKindOf).values()) {
      const definition = this.#definitionOf(sample!);
      const live = definition && (await this.#find(referenceTo(definition)));
      if (!definition || (live && !isUnfinished(live))) continue;
      await this.#forEach([definition], async () => {
        await this.#create(definition);
        await this.#finish(definition);
      });
      const isServed = async (): Promise<boolean> => {
        this.#served.delete(sample!.apiVersion!);
        return (await this.#resourcesOf(sample!.apiVersion!)).some((r) => r.kind === sample!.kind);
      };
      if (!this.failures.has(definition))
        await pollUntil(isServed, { interval: 100, timeout: RETRY_TIMEOUT });
    }
  }

  async #create(saved: KubeObject): Promise<void> {
    const target = await this.#targetOf(referenceTo(saved));
    let live = await this.#api.get(target).catch(ignoreNotFound);
    if (!live && (await this.#wasDeletedByOwner(saved))) return;
    const isNew = !live;
    live ??= await this.#post(target, saved);
    if (!isUnfinished(live)) return await this.#leave(saved, target);
    const status = statusFor(saved, live, this.#definitionOf(saved) !== undefined);
    // An operator may have written a newer status since an interrupted run.
    if (status && (isNew || saved.kind === "Job" || !("status" in live)))
      await this.#api
        .patch({ ...target, subresource: "status" }, "merge", { status }, WRITE)
        // Without that subresource, the object was created with its status.
        .catch(ignoreNotFound);
    this.#unfinished.add(saved);
  }

  async #wasDeletedByOwner(saved: KubeObject): Promise<boolean> {
    const reference = isRevisionOrRun(saved) ? controllerOf(saved) : undefined;
    const owner = reference && (await this.#find(reference));
    return owner !== undefined && !isUnfinished(owner);
  }

  async #post(target: Target & { name: string }, saved: KubeObject): Promise<KubeObject> {
    const forms = formsOf(forCreation(saved));
    for (let i = 0; ; i++)
      try {
        const created = await this.#api.create({ ...target, name: undefined }, forms[i]!, WRITE);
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
      const owner = await this.#find(reference);
      if (owner) owners.push({ ...reference, uid: owner.metadata.uid! });
      // A repeat gives it this owner. A reference to none would have the object deleted.
      else if (this.failures.keys().some(({ metadata }) => metadata.uid === reference.uid)) return;
    }
    const patch = finishingPatch(saved, owners.length > 0 ? owners : undefined);
    const target = await this.#targetOf(referenceTo(saved));
    // A finished Job may be past its ttlSecondsAfterFinished.
    await this.#api.patch(target, "merge", patch, WRITE).catch(ignoreNotFound);
    this.restored.add(saved);
  }
}
