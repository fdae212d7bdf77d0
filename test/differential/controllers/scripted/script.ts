// Takes the steps of a script in both clusters at once, and compares them where the script says.
import type { KubeObject } from "../../../../src/api/object.ts";
import type { FaultRule } from "../../../../src/client/fault-rule.ts";
import { builtin } from "../../../../src/client/resources.ts";
import type { DeleteOptions, Target } from "../../../../src/client/transport.ts";
import { controllerDescriptors } from "../../../../src/controllers/table.ts";
import type { Difference } from "../../findings.ts";
import { type Kind, SCOPE } from "../scenario.ts";
import { differences } from "../snapshot.ts";
import type { Side } from "./side.ts";
import { View } from "./view.ts";

/** Milliseconds between two looks at the clusters. */
const TURN = 100;
/** Milliseconds without a change after which equal clusters have settled. */
const SETTLED_AFTER = 1500;
/** Milliseconds for which something is awaited. Upstream's volume binder retries every 15 s. */
const TIMEOUT = 25_000;

const asTest = { fieldManager: "test" };

export interface Failure {
  /** Resolves when a request has failed in both clusters. */
  hit(): Promise<void>;
  /** Lets the requests pass, once one has failed. */
  end(): Promise<void>;
}

/** In names and bodies, `SCOPE` stands for the script's namespace. */
export class Script {
  readonly differences: Difference[] = [];
  /** The controllers of which a request has failed in both clusters. */
  readonly failed = new Set<string>();
  readonly scope: string;
  readonly sides: readonly Side[];
  readonly #views: readonly View[];
  readonly #isAccepted: (difference: Difference) => boolean;
  readonly #reported = new Set<string>();
  /** A controller backs off for about as long as its requests have failed. */
  #timeout = TIMEOUT;

  /** @param sides ours, then upstream's */
  constructor(
    scope: string,
    sides: readonly Side[],
    isAccepted: (difference: Difference) => boolean,
  ) {
    this.scope = scope;
    this.sides = sides;
    this.#views = sides.map((side) => new View(scope, side.scope(scope)));
    this.#isAccepted = isAccepted;
  }

  /**
   * @param body or a function of the cluster, for a body with UIDs
   * @param user by default, an administrator
   */
  async create(
    kind: Kind,
    name: string,
    body: object | ((view: View) => object),
    user?: string,
  ): Promise<void> {
    await this.#onBoth((side, view) => {
      const object = this.#scoped(typeof body === "function" ? body(view) : body) as KubeObject;
      const { name: own, ...collection } = this.#target(kind, name);
      const metadata = { ...object.metadata, name: own };
      const api = user ? side.plane.transport(user.replace(SCOPE, this.scope)) : side.api;
      return api.create(collection, { ...object, metadata }, asTest);
    });
    await this.#catchUp();
  }

  async patch(
    kind: Kind,
    name: string,
    patch: object | ((view: View) => object),
    subresource?: string,
  ): Promise<void> {
    await this.#onBoth((side, view) => {
      const body = this.#scoped(typeof patch === "function" ? patch(view) : patch);
      return side.api.patch({ ...this.#target(kind, name), subresource }, "merge", body, asTest);
    });
    await this.#catchUp();
  }

  setStatus(kind: Kind, name: string, status: object): Promise<void> {
    return this.patch(kind, name, { status }, "status");
  }

  /** Patches each of the script's objects of a kind, whatever its generated name. */
  async patchAll(kind: Kind, patch: object, subresource?: string): Promise<void> {
    await this.#onBoth(async (side, view) => {
      for (const { metadata } of view.all(kind) as KubeObject[]) {
        const target = { ...this.#target(kind, metadata.name!), subresource };
        await side.api.patch(target, "merge", this.#scoped(patch), asTest);
      }
    });
    await this.#catchUp();
  }

  async delete(
    kind: Kind,
    name: string,
    options: DeleteOptions = { gracePeriodSeconds: 0 },
  ): Promise<void> {
    await this.#onBoth((side) => side.api.delete(this.#target(kind, name), options));
    await this.#catchUp();
  }

  /** Makes a controller's writes fail: those in the namespace, unless the rule has `names`. */
  fail(controller: string, rule: Partial<FaultRule>): Failure {
    const account = controllerDescriptors[controller]!.serviceAccount;
    const complete = this.#scoped({
      type: "error",
      code: 403,
      verbs: ["create", "update", "patch", "delete", "deletecollection"],
      users: [account ? `system:serviceaccount:kube-system:${account}` : "kubernetes-admin"],
      namespaces: rule.names ? [] : [SCOPE],
      ...rule,
    }) as FaultRule;
    const ids = this.sides.map(({ plane }) => plane.faults.add(complete).id);
    const start = performance.now();
    const isHit = (i: number): boolean =>
      this.sides[i]!.plane.faults.list().some(({ id, hits }) => id === ids[i] && hits > 0);
    const hit = async (): Promise<void> => {
      if (await this.#await(`a failed request of ${controller}`, isHit, TIMEOUT))
        this.failed.add(controller);
    };
    return {
      hit,
      end: async () => {
        await hit();
        this.#timeout += performance.now() - start;
        for (const [i, { plane }] of this.sides.entries()) plane.faults.remove(ids[i]!);
      },
    };
  }

  /**
   * Waits until something holds in both clusters.
   * @param productDelay milliseconds that the controller waits by design
   */
  async until(what: string, holds: (view: View) => unknown, productDelay = 0): Promise<void> {
    await this.#await(what, (i) => Boolean(holds(this.#views[i]!)), this.#timeout + productDelay);
  }

  /**
   * Waits until `holds` does, and the clusters are equal and quiet. Otherwise records how they
   * differ. Without `holds`, they would also be equal before either has acted.
   */
  async compare(step: string, holds: (view: View) => unknown, productDelay = 0): Promise<void> {
    await this.until(step, holds, productDelay);
    const changes = (): number =>
      this.sides.reduce((sum, side) => sum + side.scope(this.scope).changes, 0);
    let found: Difference[] = [];
    // Counted in turns, so that the time in which this process gets no CPU is not taken for quiet.
    for (let quiet = 0, waited = 0; waited < TIMEOUT; quiet += TURN, waited += TURN) {
      const before = changes();
      await Bun.sleep(TURN);
      if (changes() !== before) quiet = 0;
      if (quiet % SETTLED_AFTER !== 0 || quiet === 0) continue;
      found = this.#newDifferences();
      if (found.length === 0) break;
    }
    if (found.length === 0) found = this.#newDifferences();
    for (const difference of found) {
      this.#reported.add(difference.path);
      this.differences.push({ ...difference, path: `${step}: ${difference.path}` });
    }
    await this.until(`${step}, and still`, holds);
  }

  /** Only for a suite whose scripts run one after the other. */
  async restartManagers(meanwhile?: () => Promise<void>): Promise<void> {
    await this.#onBoth((side) => side.stopManager());
    await meanwhile?.();
    await this.#onBoth((side) => side.startManager());
  }

  #newDifferences(): Difference[] {
    const [ours, upstream] = this.#views.map((view) => view.snapshot());
    return [...differences(ours, upstream)].filter(
      (difference) => !this.#reported.has(difference.path) && !this.#isAccepted(difference),
    );
  }

  async #await(what: string, holds: (side: number) => boolean, timeout: number): Promise<boolean> {
    const step = what.replace(/, and still$/, "");
    if (this.#reported.has(step)) return false;
    for (let waited = 0; waited < timeout; waited += TURN) {
      if (holds(0) && holds(1)) return true;
      await Bun.sleep(TURN);
    }
    this.#reported.add(step);
    this.differences.push({ path: what, ours: holds(0), upstream: holds(1) });
    return false;
  }

  /** The watches are in this process, so the views have a write after one turn of its loop. */
  #catchUp(): Promise<void> {
    return Bun.sleep(10);
  }

  async #onBoth(act: (side: Side, view: View) => Promise<unknown>): Promise<void> {
    await Promise.all(this.sides.map((side, i) => act(side, this.#views[i]!)));
  }

  #scoped(value: object): object {
    return JSON.parse(JSON.stringify(value).replaceAll(SCOPE, this.scope));
  }

  /** @param path a name, or "NAMESPACE/NAME" for one outside the script's namespace */
  #target(kind: Kind, path: string): Target & { name: string } {
    const { group, version, resource, namespaced } = builtin(kind);
    const [name, namespace = this.scope] = path.replaceAll(SCOPE, this.scope).split("/").reverse();
    return { group, version, resource, name: name!, namespace: namespaced ? namespace : undefined };
  }
}
