// Rewrites every object of a resource, so that etcd holds it in the current storage version and
// under the current encryption key.
import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import type { StorageVersionMigration } from "../../api/gen/storagemigration/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { isConflict, isNotFound, StatusError } from "../../api/status.ts";
import {
  keyOf,
  storageVersionMigrations,
  storageVersionMigrationsV1,
} from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { type Controller, type ControllerContext, queueOptions } from "../framework/context.ts";
import { type ApiResource, discover } from "../framework/discovery.ts";
import { crdStatus, isMigrationFinished, predatesMigration, withCondition } from "./core.ts";

const writeOptions = { fieldManager: "storage-version-migrator-controller" };
/**
 * Milliseconds to wait for a missing resource, whose CRD may have been created together with the
 * migration.
 */
const DISCOVERY_TIMEOUT = 60_000;
const RETRY_DELAY = 1000;
const PAGE_SIZE = 500;
const CONCURRENCY = 20;
const neededVerbs = ["update", "patch", "list"];

/** An error that a retry cannot fix. */
class PermanentError extends Error {}

export function storageVersionMigrator(ctx: ControllerContext, workers: number): Controller {
  const { transport, clock, gates } = ctx;
  // The two API versions have the same fields, so the cast is safe.
  const migrations = (
    gates.has("StorageVersionMigrationV1") ? storageVersionMigrationsV1 : storageVersionMigrations
  ) as typeof storageVersionMigrationsV1;
  const migrationInformer = ctx.informers.for(migrations);
  let stopped = false;

  const updateStatus = (migration: StorageVersionMigration) =>
    transport.update<StorageVersionMigration>(
      { ...migrations, name: migration.metadata.name!, subresource: "status" },
      migration,
      writeOptions,
    );

  /**
   * Records the state in the resource's CRD, if it has one. This is idempotent, so it is done
   * before the migration's own status update.
   */
  async function updateCrdStatus(
    migration: StorageVersionMigration,
    state: "Running" | "Succeeded" | "Failed",
  ): Promise<void> {
    const { group, resource } = migration.spec.resource;
    if (!group || !gates.has("MigrationUpdatesCRD")) return;
    const target = {
      group: "apiextensions.k8s.io",
      version: "v1",
      resource: "customresourcedefinitions",
      name: `${resource}.${group}`,
    };
    try {
      const crd = await transport.get<CustomResourceDefinition>(target);
      const status = crdStatus(crd, migration.metadata.name!, state, clock.now());
      const { resourceVersion } = crd.metadata;
      if (status)
        await transport.patch(
          { ...target, subresource: "status" },
          "merge",
          { metadata: { resourceVersion }, status },
          writeOptions,
        );
    } catch (error) {
      if (!isNotFound(error)) throw error;
    }
  }

  /**
   * Sends an empty patch with preconditions. A conflict means that another write has already
   * migrated the object.
   */
  async function rewrite(
    apiResource: ApiResource,
    { metadata: { namespace, name, uid, resourceVersion } }: KubeObject,
  ): Promise<void> {
    try {
      await transport.patch(
        { ...apiResource, namespace, name: name! },
        "merge",
        { metadata: { uid, resourceVersion } },
        writeOptions,
      );
    } catch (error) {
      if (isConflict(error) || isNotFound(error)) return;
      const isFinal =
        error instanceof StatusError && error.code < 500 && ![401, 408, 429].includes(error.code);
      throw isFinal
        ? new PermanentError(`migration encountered unhandled error: ${error.message}`)
        : error;
    }
  }

  /**
   * Rewrites all objects. If the continue token expires, the retry lists again and skips those that
   * are already migrated.
   */
  async function rewriteAll(
    apiResource: ApiResource,
    startVersion: string,
    shouldContinue: () => boolean,
  ): Promise<boolean> {
    let next: string | undefined;
    do {
      const page = await transport.list(apiResource, { limit: PAGE_SIZE, continue: next });
      const old = page.items.filter(({ metadata }) =>
        predatesMigration(metadata.resourceVersion, startVersion),
      );
      for (let i = 0; i < old.length; i += CONCURRENCY) {
        if (!shouldContinue()) return false;
        await Promise.all(
          old.slice(i, i + CONCURRENCY).map((object) => rewrite(apiResource, object)),
        );
      }
      next = page.metadata.continue;
    } while (next);
    return true;
  }

  async function sync(key: string): Promise<{ requeueAfter: number } | undefined> {
    let migration = migrationInformer.lister.get(key);
    if (!migration || isMigrationFinished(migration)) return undefined;
    const { uid, creationTimestamp = "" } = migration.metadata;
    const { group = "", resource } = migration.spec.resource;
    const apiResource = (await discover(transport)).resources.find(
      (r) => r.group === group && r.resource === resource,
    );
    if (!apiResource && clock.now() < Date.parse(creationTimestamp) + DISCOVERY_TIMEOUT)
      return { requeueAfter: RETRY_DELAY };
    try {
      if (!apiResource) throw new PermanentError("resource does not exist in discovery");
      if (!neededVerbs.every((verb) => apiResource.verbs.includes(verb)))
        throw new PermanentError(
          `resource "${group}/${apiResource.version}, Resource=${resource}" does not support discovery operations: [${neededVerbs.join(" ")}]`,
        );
      if (!migration.status?.resourceVersion) await updateCrdStatus(migration, "Running");
      const startVersion =
        migration.status?.resourceVersion ||
        (await transport.list(apiResource, { limit: 1 })).metadata.resourceVersion!;
      if (!migration.status?.conditions?.some((c) => c.type === "Running"))
        migration = await updateStatus(
          withCondition(
            { ...migration, status: { ...migration.status, resourceVersion: startVersion } },
            "Running",
            clock.now(),
            gates,
          ),
        );
      const isDone = await rewriteAll(
        apiResource,
        startVersion,
        () => !stopped && migrationInformer.lister.get(key)?.metadata.uid === uid,
      );
      if (!isDone) return undefined;
      await updateCrdStatus(migration, "Succeeded");
      await updateStatus(withCondition(migration, "Succeeded", clock.now(), gates));
    } catch (error) {
      if (!(error instanceof PermanentError)) throw error;
      await updateCrdStatus(migration, "Failed");
      await updateStatus(withCondition(migration, "Failed", clock.now(), gates, error.message));
    }
    return undefined;
  }

  const queue = new WorkQueue("storage_version_migrator", sync, queueOptions(ctx, workers));
  // Updates need no sync: the spec is immutable, and only this controller writes the status.
  const enqueue = (migration: StorageVersionMigration) => queue.add(keyOf(migration));
  migrationInformer.on({
    add: enqueue,
    update: (old, updated) => old.metadata.uid !== updated.metadata.uid && enqueue(updated),
  });
  return {
    start: () => queue.start(),
    stop() {
      stopped = true;
      return queue.stop();
    },
  };
}
