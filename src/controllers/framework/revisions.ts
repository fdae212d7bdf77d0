// The API calls behind history.ts: claims an owner's ControllerRevisions, creates them, and detects
// hash collisions.
import type * as appsV1 from "../../api/gen/apps/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import type { LabelMatcher } from "../../api/rules/label-matcher.ts";
import { isAlreadyExists } from "../../api/status.ts";
import type { EventSink } from "../../client/events.ts";
import type { Informer } from "../../client/informer.ts";
import { type Collection, controllerRevisions, keyOf } from "../../client/resources.ts";
import {
  adoptAndRelease,
  type ControllerContext,
  execute,
  recheckDeletionTimestamp,
} from "./context.ts";
import { byController, claimObjects, controllerOf } from "./controller-ref-manager.ts";
import { type History, haveSameTemplate } from "./history.ts";

export class Revisions<T extends KubeObject> {
  readonly #ctx: ControllerContext;
  readonly #events: EventSink;
  readonly #ownerCollection: Collection<T>;
  readonly #matcher: (owner: T) => LabelMatcher;
  readonly #informer: Informer<appsV1.ControllerRevision>;

  constructor(
    ctx: ControllerContext,
    events: EventSink,
    ownerCollection: Collection<T>,
    matcher: (owner: T) => LabelMatcher,
    enqueue: (key: string) => void,
  ) {
    this.#ctx = ctx;
    this.#events = events;
    this.#ownerCollection = ownerCollection;
    this.#matcher = matcher;
    this.#informer = ctx.informers
      .for(controllerRevisions)
      .addIndex(byController.name, byController.values);
    const owners = ctx.informers.for(ownerCollection);
    // The UID is not compared, because a recreated owner waits for the names of its predecessor.
    const enqueueOwner = (revision: appsV1.ControllerRevision): void => {
      const { namespace, labels } = revision.metadata;
      const ref = controllerOf(revision);
      if (ref?.kind === ownerCollection.kind) enqueue(`${namespace}/${ref.name}`);
      if (ref) return;
      for (const owner of owners.lister.list(namespace))
        if (matcher(owner)(labels)) enqueue(keyOf(owner));
    };
    this.#informer.on({
      add: enqueueOwner,
      update: (before, after) => [before, after].forEach(enqueueOwner),
      delete: enqueueOwner,
    });
  }

  /**
   * Returns the owner's revisions after adopting matching orphans. Orphaned pods still refer to the
   * orphaned revisions, so creating a new revision instead would replace those pods needlessly.
   */
  async claim(owner: T): Promise<appsV1.ControllerRevision[]> {
    const { transport } = this.#ctx;
    const { lister } = this.#informer;
    const known = [
      ...lister.byIndex(byController.name, byController.ownerKey(owner)),
      ...lister.byIndex(byController.name, byController.orphanKey(owner.metadata.namespace)),
    ];
    const claimed = claimObjects(
      this.#ownerCollection,
      owner,
      controllerRevisions,
      known,
      this.#matcher(owner),
    );
    if (claimed.adopt.length > 0)
      await recheckDeletionTimestamp(transport, this.#ownerCollection, owner);
    const adopted = await adoptAndRelease(transport, this.#events, claimed);
    return claimed.owned.map((r) => adopted.get(r.metadata.uid ?? "") ?? r);
  }

  /** Executes the history's writes. Returns "collision" if a different revision has the name. */
  async commit(owner: T, history: History): Promise<"done" | "collision"> {
    for (const write of history.writes) {
      try {
        await execute(this.#ctx.transport, this.#events, write);
      } catch (error) {
        if (write.op !== "create" || !isAlreadyExists(error)) throw error;
        const { namespace, name = "" } = write.object.metadata;
        const found = await this.#ctx.transport.get<appsV1.ControllerRevision>({
          ...controllerRevisions,
          namespace,
          name,
        });
        const wanted = write.object as appsV1.ControllerRevision;
        if (!haveSameTemplate(found, wanted) || !this.#mayInherit(owner, found)) return "collision";
      }
    }
    return "done";
  }

  /**
   * Whether the revision is the owner's, or will be adopted or replaced by one that is. A new hash
   * would then only restart the pods.
   */
  #mayInherit(owner: T, revision: appsV1.ControllerRevision): boolean {
    const ref = controllerOf(revision);
    if (!ref) return this.#matcher(owner)(revision.metadata.labels);
    return ref.kind === this.#ownerCollection.kind && ref.name === owner.metadata.name;
  }
}
