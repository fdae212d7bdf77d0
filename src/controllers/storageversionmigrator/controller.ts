// Has every object of a resource written once more, so that the store holds it
// in the present version of its kind and under the present key of encryption.
import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import type { StorageVersionMigration } from "../../api/gen/storagemigration/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { isConflict, isNotFound, StatusError } from "../../api/status.ts";
import { keyOf, storageVersionMigrations, storageVersionMigrationsV1 } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { type Controller, type ControllerContext, queueOptions } from "../framework/context.ts";
import { type Discovered, discover } from "../framework/discovery.ts";
import { definitionStatus, hasEnded, inState, isOlder } from "./core.ts";

const as = { fieldManager: "storage-version-migrator-controller" };
/** Milliseconds for which a resource may be missing: its definition may have come with the migration. */
const PATIENCE = 60_000;
const RETRY = 1000;
/** Objects of a page, and those that are written side by side. */
const PAGE = 500;
const AT_ONCE = 20;
const neededVerbs = ["update", "patch", "list"];

/** One that trying again does not mend. */
class Refused extends Error {}

export function storageVersionMigrator(ctx: ControllerContext, workers: number): Controller {
  const { transport, clock, gates } = ctx;
  // The two versions have the same fields.
  const migrations = (gates.atLeast("1.37") ? storageVersionMigrationsV1 : storageVersionMigrations) as typeof storageVersionMigrationsV1;
  const all = ctx.informers.for(migrations);
  let stopped = false;

  const tell = (migration: StorageVersionMigration) =>
    transport.update<StorageVersionMigration>({ ...migrations, name: migration.metadata.name!, subresource: "status" }, migration, as);

  /** Records a state in the resource's CRD, if it has one. This precedes the migration's own status, since it can be repeated. */
  async function markDefinition(migration: StorageVersionMigration, state: "Running" | "Succeeded" | "Failed"): Promise<void> {
    const { group, resource } = migration.spec.resource;
    if (!group || !gates.atLeast("1.36")) return;
    const target = { group: "apiextensions.k8s.io", version: "v1", resource: "customresourcedefinitions", name: `${resource}.${group}` };
    try {
      const definition = await transport.get<CustomResourceDefinition>(target);
      const status = definitionStatus(definition, migration.metadata.name!, state, clock.now());
      const { resourceVersion } = definition.metadata;
      if (status) await transport.patch({ ...target, subresource: "status" }, "merge", { metadata: { resourceVersion }, status }, as);
    } catch (error) {
      if (!isNotFound(error)) throw error;
    }
  }

  /** By a patch that changes nothing, and only of the object as it was listed: whoever has written it since has done the work. */
  async function rewrite(of: Discovered, { metadata: { namespace, name, uid, resourceVersion } }: KubeObject): Promise<void> {
    try {
      await transport.patch({ ...of, namespace, name: name! }, "merge", { metadata: { uid, resourceVersion } }, as);
    } catch (error) {
      if (isConflict(error) || isNotFound(error)) return;
      const isFinal = error instanceof StatusError && error.code < 500 && ![401, 408, 429].includes(error.code);
      throw isFinal ? new Refused(`migration encountered unhandled error: ${error.message}`) : error;
    }
  }

  /** A list that has become too old begins anew, with the next try: what is done by then is passed over. */
  async function rewriteAll(of: Discovered, began: string, isWanted: () => boolean): Promise<boolean> {
    let next: string | undefined;
    do {
      const page = await transport.list(of, { limit: PAGE, continue: next });
      const old = page.items.filter(({ metadata }) => isOlder(metadata.resourceVersion, began));
      for (let i = 0; i < old.length; i += AT_ONCE) {
        if (!isWanted()) return false;
        await Promise.all(old.slice(i, i + AT_ONCE).map((object) => rewrite(of, object)));
      }
      next = page.metadata.continue;
    } while (next);
    return true;
  }

  async function sync(key: string): Promise<{ requeueAfter: number } | undefined> {
    let migration = all.lister.get(key);
    if (!migration || hasEnded(migration)) return undefined;
    const { uid, creationTimestamp = "" } = migration.metadata;
    const { group = "", resource } = migration.spec.resource;
    const of = (await discover(transport)).resources.find((r) => r.group === group && r.resource === resource);
    if (!of && clock.now() < Date.parse(creationTimestamp) + PATIENCE) return { requeueAfter: RETRY };
    try {
      if (!of) throw new Refused("resource does not exist in discovery");
      if (!neededVerbs.every((verb) => of.verbs.includes(verb)))
        throw new Refused(
          `resource "${group}/${of.version}, Resource=${resource}" does not support discovery operations: [${neededVerbs.join(" ")}]`,
        );
      if (!migration.status?.resourceVersion) await markDefinition(migration, "Running");
      const began = migration.status?.resourceVersion || (await transport.list(of, { limit: 1 })).metadata.resourceVersion!;
      if (!migration.status?.conditions?.some((c) => c.type === "Running"))
        migration = await tell(
          inState({ ...migration, status: { ...migration.status, resourceVersion: began } }, "Running", clock.now(), gates),
        );
      const isDone = await rewriteAll(of, began, () => !stopped && all.lister.get(key)?.metadata.uid === uid);
      if (!isDone) return undefined;
      await markDefinition(migration, "Succeeded");
      await tell(inState(migration, "Succeeded", clock.now(), gates));
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      await markDefinition(migration, "Failed");
      await tell(inState(migration, "Failed", clock.now(), gates, error.message));
    }
    return undefined;
  }

  const queue = new WorkQueue("storage_version_migrator", sync, queueOptions(ctx, workers));
  // Its spec never changes, and its status is this controller's.
  const look = (migration: StorageVersionMigration) => queue.add(keyOf(migration));
  all.on({ add: look, update: (old, now) => old.metadata.uid !== now.metadata.uid && look(now) });
  return {
    start: () => queue.start(),
    stop() {
      stopped = true;
      return queue.stop();
    },
  };
}
