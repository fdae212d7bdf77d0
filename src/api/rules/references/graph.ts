// The references between a set of objects, and which of them lead nowhere. It uses Web APIs alone.
import type * as core from "../../gen/core/v1.ts";
import type * as meta from "../../gen/meta/v1.ts";
import { fieldAt, type KubeObject } from "../../object.ts";
import { labelSelectorAsSelector } from "../selectors.ts";
import { CONTAINERS, selectorFields } from "./fields.ts";
import { dataOf, groupKindOf, idOf, idOfRef, isKind, podTemplateOf, titleOf } from "./objects.ts";
import { type Reference, referencesOf, valuesAt } from "./references.ts";

export interface Fault {
  /** An "undeclared-port" may work, because a container can listen on any port. */
  readonly type: "object" | "key" | "subPath" | "port" | "undeclared-port" | "pods";
  /** The field of the edge's source. */
  readonly field: string;
  /** One sentence about the source, which has names and no values. */
  readonly message: string;
}

/** An edge by name. Without an object and without faults, the target is optional or unknown. */
export interface Link extends Reference {
  readonly object: KubeObject | undefined;
  readonly faults: readonly Fault[];
}

/** An edge by labels. */
export interface Selection {
  readonly source: KubeObject;
  readonly selector: meta.LabelSelector;
  /** The pods that match, and the workloads whose templates do. */
  readonly objects: readonly KubeObject[];
  readonly faults: readonly Fault[];
}

export interface ReferenceGraph {
  readonly links: readonly Link[];
  readonly selections: readonly Selection[];
}

/** Whether the set has every object of this kind in this namespace. */
export type IsListed = (scope: Omit<Reference["target"], "name">) => boolean;

function faultsIn(object: KubeObject, { field, target, keys, subPaths, port }: Reference): Fault[] {
  const lacks = (type: Fault["type"], what: string): Fault => ({
    type,
    field,
    message: `${titleOf(target)} has no ${what}`,
  });
  if (port !== undefined && isKind(object, "/Service")) {
    const isServed =
      fieldAt(object, "spec.type") === "ExternalName" ||
      valuesAt(object, "spec.ports.name|port").some(({ value }) => value === port);
    return isServed ? [] : [lacks("port", `port ${port}`)];
  }
  const data = dataOf(object);
  const isAbsent = (key: string): boolean => !Object.hasOwn(data, key);
  return [
    ...keys.filter(isAbsent).map((key) => lacks("key", `key ${key}`)),
    ...subPaths
      .filter(isAbsent)
      .map((key) => lacks("subPath", `key ${key}, so that subPath mounts an empty directory`)),
  ];
}

function linkOf(reference: Reference, object: KubeObject | undefined, isListed: IsListed): Link {
  const { field, target, need } = reference;
  if (need === "nothing" || !(object || isListed(target)))
    return { ...reference, object, faults: [] };
  const missing: Fault = { type: "object", field, message: `${titleOf(target)} does not exist` };
  return { ...reference, object, faults: object ? faultsIn(object, reference) : [missing] };
}

function targetPortFaults(service: core.Service, selected: readonly KubeObject[]): Fault[] {
  const declared = selected
    .flatMap((object) => valuesAt(podTemplateOf(object), `spec.${CONTAINERS}.ports`))
    .flatMap(({ value }) => (value as core.ContainerPort | null) ?? []);
  const numbers = new Set(declared.map(({ containerPort }) => containerPort));
  return (service.spec.ports ?? []).flatMap(
    ({ port, targetPort = port, protocol = "TCP" }, index): Fault[] => {
      const field = `spec.ports[${index}].targetPort`;
      if (typeof targetPort === "number") {
        const message = `port ${port} leads to port ${targetPort}, and the selected pods declare only ${[...numbers].join(", ")}`;
        return numbers.size === 0 || numbers.has(targetPort)
          ? []
          : [{ type: "undeclared-port", field, message }];
      }
      const named = declared.filter(({ name }) => name === targetPort);
      if (named.some((each) => (each.protocol ?? "TCP") === protocol)) return [];
      const what = named.length > 0 ? `${protocol} port` : "port";
      const message = `port ${port} has no endpoints: no selected pod has a ${what} named "${targetPort}"`;
      return [{ type: "port", field, message }];
    },
  );
}

/** Finds pods and workloads by their rarest label, so that many selectors have a linear cost. */
class PodIndex {
  readonly #byLabel = new Map<string, KubeObject[]>();

  constructor(objects: readonly KubeObject[]) {
    for (const object of objects) {
      const metadata = podTemplateOf(object)?.metadata;
      for (const key of metadata ? PodIndex.#keysOf(metadata.namespace, metadata.labels) : []) {
        if (!this.#byLabel.has(key)) this.#byLabel.set(key, []);
        this.#byLabel.get(key)!.push(object);
      }
    }
  }

  static #keysOf(namespace: string | undefined, labels: object | undefined): string[] {
    return ["", ...Object.entries(labels ?? {})].map((label) => `${namespace}/${label}`);
  }

  select(namespace: string | undefined, selector: meta.LabelSelector): KubeObject[] {
    const [candidates = []] = PodIndex.#keysOf(namespace, selector.matchLabels)
      .map((key) => this.#byLabel.get(key) ?? [])
      .sort((a, b) => a.length - b.length);
    const parsed = labelSelectorAsSelector(selector);
    return candidates.filter((object) => parsed.matches(podTemplateOf(object)!.metadata.labels));
  }
}

function selectionOf(source: KubeObject, index: PodIndex, isListed: IsListed): Selection[] {
  const field = selectorFields[groupKindOf(source)];
  const value = field && fieldAt(source, field);
  if (!field || !value || fieldAt(source, "spec.type") === "ExternalName") return [];
  const isService = isKind(source, "/Service");
  const selector = (isService ? { matchLabels: value } : value) as meta.LabelSelector;
  const labels = labelSelectorAsSelector(selector).toString();
  // An empty selector means no pods for a Service, and all pods otherwise.
  if (isService && labels === "") return [];
  const { namespace } = source.metadata;
  const objects = index.select(namespace, selector);
  const faults =
    isService && objects.length > 0 ? targetPortFaults(source as core.Service, objects) : [];
  if (objects.length === 0 && labels !== "" && isListed({ group: "", kind: "Pod", namespace })) {
    const effect = isService ? "has no endpoints: no ready" : "selects nothing: no";
    faults.push({ type: "pods", field, message: `${effect} pod has the labels ${labels}` });
  }
  return [{ source, selector, objects, faults }];
}

/**
 * @param objects each with its `apiVersion` and `kind`. Those with a selector must be valid.
 * @param isListed false where objects could not be read. A target there is unknown, not missing.
 */
export function referenceGraph(
  objects: readonly KubeObject[],
  isListed: IsListed = () => true,
): ReferenceGraph {
  const byId = new Map(objects.map((object) => [idOf(object), object]));
  const index = new PodIndex(objects);
  return {
    links: objects
      .flatMap(referencesOf)
      .map((each) => linkOf(each, byId.get(idOfRef(each.target)), isListed)),
    selections: objects.flatMap((object) => selectionOf(object, index, isListed)),
  };
}
