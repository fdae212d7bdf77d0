// Applies plain manifests as `kubectl apply --server-side --prune` would, in dependency order.
import { apiVersion, type KubeObject } from "../../api/object.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { unservedProblem } from "../judge/requests.ts";
import { groupOf, idOf, isKind, type Manifest, refOf, type ServedKind } from "../model/manifest.ts";
import { hasErrors, type Problem } from "../model/problem.ts";
import { definedKinds } from "../plan/kinds.ts";
import { asStrictNode } from "../plan/nodes.ts";
import { inStages } from "../plan/order.ts";
import type { Deployer, Outcome } from "./deployer.ts";
import type { Trial } from "./trial.ts";

const QUERY = "?fieldManager=kubectl&fieldValidation=Strict";
/** The API server refuses to delete these. */
const permanentNamespaces = ["default", "kube-public", "kube-system"];

function pathOf(kind: ServedKind, namespace: string | undefined, name?: string): string {
  const scope = namespace ? `/namespaces/${encodeURIComponent(namespace)}` : "";
  const object = name ? `/${encodeURIComponent(name)}` : "";
  return `/${kind.group ? "apis" : "api"}/${apiVersion(kind)}${scope}/${kind.resource}${object}`;
}

/** Drops what a manifest has if it was exported from another cluster. */
function toApply(object: KubeObject): KubeObject {
  const { uid, resourceVersion, managedFields, ...metadata } = object.metadata;
  return isKind(object, "/Node") ? asStrictNode({ ...object, metadata }) : { ...object, metadata };
}

export class PlainDeployer implements Deployer {
  readonly manifests: readonly Manifest[];
  readonly #trial: Trial;

  constructor(manifests: readonly Manifest[], trial: Trial) {
    this.manifests = manifests;
    this.#trial = trial;
  }

  adoptable(object: KubeObject): KubeObject {
    return object;
  }

  async install(): Promise<Outcome> {
    const problems: Problem[] = [];
    const crds = definedKinds(this.manifests);
    const refusedIds = new Set<string>();
    for (const stage of inStages(this.manifests)) {
      const kinds = this.#trial.kinds();
      for (const { object } of stage) {
        const kind = kinds.of(object);
        // The objects of a refused namespace or CRD would only repeat its error.
        const crd = crds.get(`${groupOf(object)}/${object.kind}`);
        if (refusedIds.has(`/Namespace//${object.metadata.namespace}`)) continue;
        if (crd && refusedIds.has(idOf(crd))) continue;
        const found = kind ? await this.#apply(toApply(object), kind) : [unservedProblem(object)];
        if (hasErrors(found)) refusedIds.add(idOf(object));
        problems.push(...found);
      }
      await this.#trial.cluster.idle();
    }
    return { isComplete: true, problems };
  }

  async upgrade(base: readonly Manifest[]): Promise<Outcome> {
    const { problems } = await this.install();
    const kept = new Set(this.manifests.map(({ object }) => idOf(object)));
    const pruned = await this.#delete(base.filter(({ object }) => !kept.has(idOf(object))));
    return { isComplete: true, problems: [...problems, ...pruned] };
  }

  async uninstall(): Promise<Outcome> {
    return { isComplete: true, problems: await this.#delete(this.manifests) };
  }

  async #send(method: string, path: string, body: object): Promise<Problem[]> {
    const type = method === "PATCH" ? "application/apply-patch+yaml" : "application/json";
    const init = { method, headers: { "content-type": type }, body: stringifyJson(body) };
    await this.#trial.recorder.fetch(new Request(`http://cluster${path}`, init));
    return this.#trial.recorder.takeProblems();
  }

  /**
   * Server-side apply refuses a few manifests that `kubectl create` and `replace` accept, such as
   * one that repeats an environment variable. Those get a warning.
   */
  async #apply(object: KubeObject, kind: ServedKind): Promise<Problem[]> {
    const { namespace, name } = object.metadata;
    const create = () => this.#send("POST", pathOf(kind, namespace) + QUERY, object);
    if (!name) return create();
    const path = pathOf(kind, namespace, name) + QUERY;
    const applied = await this.#send("PATCH", `${path}&force=true`, object);
    if (!hasErrors(applied)) return applied;
    const live = await this.#trial.recorder.get({ ...kind, namespace, name });
    const metadata = { ...object.metadata, resourceVersion: live?.metadata.resourceVersion };
    const retried = await (live ? this.#send("PUT", path, { ...object, metadata }) : create());
    if (hasErrors(retried)) return live && !retried.some(isUnknownField) ? applied : retried;
    const warnings = applied
      .filter(({ severity }) => severity === "error")
      .map(
        (problem): Problem => ({
          ...problem,
          object: refOf(object),
          severity: "warning",
          details: ["only server-side apply refuses this"],
        }),
      );
    return [...warnings, ...retried];
  }

  async #delete(manifests: readonly Manifest[]): Promise<Problem[]> {
    const kinds = this.#trial.kinds();
    const problems: Problem[] = [];
    for (const { object } of inStages(manifests).flat().reverse()) {
      const { namespace, name } = object.metadata;
      const kind = kinds.of(object);
      if (!kind || !name) continue;
      if (isKind(object, "/Namespace") && permanentNamespaces.includes(name)) continue;
      const options = { propagationPolicy: "Background" };
      problems.push(...(await this.#send("DELETE", pathOf(kind, namespace, name), options)));
    }
    return problems;
  }
}

const isUnknownField = ({ message }: Problem): boolean => message.startsWith("unknown field");
