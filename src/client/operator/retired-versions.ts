// Removes what an object and its dependents still say about versions that are no longer served.
import { deepFreeze } from "../../api/equal.ts";
import type { APIResourceList, OwnerReference } from "../../api/gen/meta/v1.ts";
import { apiVersion, type KubeObject, parseApiVersion } from "../../api/object.ts";
import { ignoreNotFound, isForbidden } from "../../api/status.ts";
import { backoffDelay } from "../../platform/time/backoff.ts";
import type { Timer } from "../../platform/time/clock.ts";
import { warnOnce } from "../check-arguments.ts";
import type { Client } from "../client.ts";
import type { Informer } from "../informer.ts";
import type { Collection } from "../resources.ts";
import { withoutRetiredEntries } from "./managed-fields.ts";

/** Discovery has no watch, and lags behind the CRD that an operator is deployed with. */
const discoveryBackoff = { initial: 500, max: 30_000 };

const OWNER_INDEX = "owner in another version";

export class RetiredVersions implements Disposable {
  readonly #client: Client;
  readonly #of: Collection;
  readonly #onRetired: () => void;
  readonly #dependents = new Map<Informer<KubeObject>, Collection>();
  /** The other versions that objects name, and that were served at the last check. */
  readonly #served = new Set<string>();
  #timer: Timer | undefined;
  #checks = 0;
  #isDisposed = false;

  /** @param onRetired is called when `migrate` would find new work */
  constructor(client: Client, of: Collection, onRetired: () => void) {
    this.#client = client;
    this.#of = of;
    this.#onRetired = onRetired;
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    this.#timer?.cancel();
  }

  /** The garbage collector cannot delete an object whose owner is of a retired version. */
  addDependents(of: Collection, informer: Informer<KubeObject>): void {
    informer.addIndex(OWNER_INDEX, (object) => this.#otherOwnersOf(object).map(({ uid }) => uid));
    this.#dependents.set(informer, of);
  }

  /** Whether `migrate` may have work, which takes no request to tell. */
  concerns({ metadata }: KubeObject): boolean {
    // The API server itself handles the versions of built-in kinds.
    if (!this.#of.group.includes(".")) return false;
    return (
      (metadata.managedFields ?? []).some((entry) => entry.apiVersion !== apiVersion(this.#of)) ||
      [...this.#dependents.keys()].some((each) => each.countByIndex(OWNER_INDEX, metadata.uid!) > 0)
    );
  }

  /** Returns the object as it is afterwards. */
  async migrate<T extends KubeObject>(object: T): Promise<T> {
    try {
      await this.#migrateDependents(object);
      const retired = await this.#retiredAmong(object.metadata.managedFields ?? []);
      if (retired.size === 0) return object;
      const managedFields = withoutRetiredEntries(object, apiVersion(this.#of), (version) =>
        retired.has(version),
      );
      return deepFreeze(await this.#patch(this.#of, object, { managedFields }));
    } catch (error) {
      if (!isForbidden(error)) throw error;
      warnOnce(`operate: cannot remove a retired version: ${(error as Error).message}`);
      return object;
    }
  }

  async #migrateDependents({ metadata }: KubeObject): Promise<void> {
    for (const [informer, of] of this.#dependents)
      for (const dependent of informer.lister.byIndex(OWNER_INDEX, metadata.uid!)) {
        if ((await this.#retiredAmong(this.#otherOwnersOf(dependent))).size === 0) continue;
        const ownerReferences = dependent.metadata.ownerReferences!.map((owner) =>
          owner.uid === metadata.uid ? { ...owner, apiVersion: apiVersion(this.#of) } : owner,
        );
        await this.#patch(of, dependent, { ownerReferences }).catch(ignoreNotFound);
      }
  }

  #otherOwnersOf({ metadata }: KubeObject): OwnerReference[] {
    return (metadata.ownerReferences ?? []).filter((owner) => {
      const { group, version } = parseApiVersion(owner.apiVersion);
      return (
        owner.kind === this.#of.kind && group === this.#of.group && version !== this.#of.version
      );
    });
  }

  async #retiredAmong(items: readonly { apiVersion?: string }[]): Promise<Set<string | undefined>> {
    const retired = new Set<string | undefined>();
    for (const { apiVersion: version } of items)
      if (version && version !== apiVersion(this.#of) && (await this.#isRetired(version)))
        retired.add(version);
    return retired;
  }

  async #isRetired(version: string): Promise<boolean> {
    if (this.#served.has(version)) return false;
    if (!(await this.#isServed(version))) return true;
    this.#served.add(version);
    if (!this.#timer) this.#checkLater();
    return false;
  }

  async #isServed(version: string): Promise<boolean> {
    const list = await this.#client.transport.raw(`/apis/${version}`).catch(ignoreNotFound);
    const { resources = [] } = (list ?? {}) as Partial<APIResourceList>;
    return resources.some(({ name }) => name === this.#of.resource);
  }

  #checkLater(): void {
    if (this.#isDisposed) return;
    const check = async (): Promise<void> => {
      for (const version of this.#served) {
        // The informers report an API server that is down.
        if (await this.#isServed(version).catch(() => true)) continue;
        this.#served.delete(version);
        this.#onRetired();
      }
      this.#timer = undefined;
      if (this.#served.size > 0) this.#checkLater();
    };
    const delay = backoffDelay(discoveryBackoff, this.#checks++);
    this.#timer = this.#client.environment.clock.after(delay, check, { isIdle: () => true });
  }

  #patch<T extends KubeObject>(of: Collection, object: T, changes: object): Promise<T> {
    const { name = "", namespace, resourceVersion } = object.metadata;
    const { group, version, resource } = of;
    return this.#client.transport.patch<T>({ group, version, resource, namespace, name }, "merge", {
      metadata: { ...changes, resourceVersion },
    });
  }
}
