// Decides which changes a caller may see. Names can be reused, so the visible history depends on
// the permission's scope:
//
//   across the cluster   every change
//   in a namespace       changes since the current namespace was created
//   for one name         changes since the current object was created
//
// A recreated object is detected by its etcd create revision, which changes whenever the UID does
// and is readable without decryption.
import { isForbidden } from "../../api/status.ts";
import type { Target } from "../../client/transport.ts";
import type { Grant } from "../model/request.ts";
import type { ChangeMetadata } from "./format.ts";
import type { ObjectName } from "./query.ts";

const NEVER = Number.POSITIVE_INFINITY;

export interface AccessOptions {
  /**
   * Authorizes a get of the target, or a list if the target has no name. Rejects if access is
   * denied.
   */
  authorize(target: Target): Promise<Grant>;
  versionOf(target: ObjectName): string;
  /**
   * The create revision of a key below the storage prefix, or undefined if the key does not exist.
   */
  createRevision(path: string): Promise<number | undefined>;
}

function memoized<T>(
  cache: Map<string, T>,
  { group, resource, namespace, name }: ObjectName,
  compute: () => T,
): T {
  const key = `${group}/${resource}/${namespace}/${name}`;
  return cache.getOrInsertComputed(key, compute);
}

/**
 * Caches the authorizer's decisions, so use one instance per call. A target without a name is a
 * list.
 */
export class HistoryAccess {
  readonly #options: AccessOptions;
  readonly #grants = new Map<string, Promise<Grant | undefined>>();
  readonly #firstRevisions = new Map<string, Promise<number>>();
  readonly #firstValues = new Map<string, Promise<number>>();

  constructor(options: AccessOptions) {
    this.#options = options;
  }

  /**
   * Resolves with the caller's grant, or with undefined if the caller may not currently read the
   * target.
   */
  getGrant(target: ObjectName): Promise<Grant | undefined> {
    const { authorize, versionOf } = this.#options;
    return memoized(this.#grants, target, () =>
      authorize({ ...target, version: versionOf(target) }).catch((error: unknown) =>
        isForbidden(error) ? undefined : Promise.reject(error),
      ),
    );
  }

  async isChangeVisible(target: ObjectName, { path, revision }: ChangeMetadata): Promise<boolean> {
    return (
      revision >=
      (await memoized(this.#firstRevisions, target, () => this.#firstRevision(target, path)))
    );
  }

  /**
   * An old value may be a password that has since moved to a Secret, so it is for those who may read
   * the Secrets beside it. Call this only for a visible change.
   */
  async areValuesVisible(target: ObjectName, { revision }: ChangeMetadata): Promise<boolean> {
    return revision >= (await memoized(this.#firstValues, target, () => this.#firstValue(target)));
  }

  async #firstValue(target: ObjectName): Promise<number> {
    const { namespace } = target;
    const grant = (await this.getGrant(target))!;
    const secrets = { group: "", version: "v1", resource: "secrets" };
    if (await grant.covers(secrets)) return 0;
    if (!namespace || !(await grant.covers({ ...secrets, namespace }))) return NEVER;
    return (await this.#options.createRevision(`namespaces/${namespace}`)) ?? NEVER;
  }

  async #firstRevision(target: ObjectName, path: string): Promise<number> {
    const { group, resource, namespace, name } = target;
    const grant = await this.getGrant(target);
    if (!grant) return NEVER;
    const clusterWide = { group, version: this.#options.versionOf(target), resource };
    if (await grant.covers(clusterWide)) return 0;
    const created = async (key: string): Promise<number> =>
      (await this.#options.createRevision(key)) ?? NEVER;
    if (!namespace) return name ? created(path) : NEVER;
    const coversNamespace = !name || (await grant.covers({ ...clusterWide, namespace }));
    // An object can be older than its namespace, if the namespace was force-deleted and recreated.
    // Use the later create revision.
    return Math.max(
      await created(`namespaces/${namespace}`),
      coversNamespace ? 0 : await created(path),
    );
  }
}
