// Decides whether a reference that leads nowhere is a mistake, or an object from elsewhere.
import type { KubeObject } from "../../api/object.ts";
import { argumentsOf, wordsIn } from "../../api/rules/references/arguments.ts";
import type { Link, ReferenceGraph } from "../../api/rules/references/graph.ts";
import { dataOf } from "../../api/rules/references/objects.ts";
import { textsAt } from "../../api/rules/references/references.ts";
import {
  groupOf,
  idOf,
  idOfRef,
  isHelmHook,
  type ObjectRef,
  podTemplateOf,
  refOf,
  titleOf,
} from "../model/manifest.ts";
import type { Problem } from "../model/problem.ts";
import { assumedNote, isInEveryNamespace } from "../plan/assumptions.ts";
import { isBuiltin } from "../plan/kinds.ts";
import { isMisspelling, isVariant } from "../plan/likeness.ts";

/** A release in its cluster, without the stand-ins. */
export interface ReleaseGraph extends ReferenceGraph {
  /** The objects of the input. Only they are sources of edges. */
  readonly objects: readonly KubeObject[];
}

/** The names of the Secrets and ConfigMaps that an operator or a Job may create for an object. */
function namesCreatedBy(object: KubeObject): string[] {
  const { kind = "", metadata, spec } = object as KubeObject & { spec?: unknown };
  if (kind === "Job")
    return /secret|configmap/i.test(argumentsOf(object).join()) ? argumentsOf(object) : [];
  if (Object.keys(metadata.annotations ?? {}).some((key) => /issuer$|tls-acme$/.test(key)))
    return [
      ...textsAt(spec, "tls.secretName"),
      ...textsAt(spec, "listeners.tls.certificateRefs.name"),
    ];
  if (isBuiltin(object)) return [];
  if (kind === "Certificate") return textsAt(spec, "secretName");
  return /Secret|Password|Bundle/.test(kind) ? wordsIn([metadata.name, spec]) : [];
}

/** A ServiceAccount that only a binding names is still unused by pods, and the reverse. */
function useOf({ source }: Link, target: ObjectRef): string {
  const user = podTemplateOf(source) ? "Pod" : source.kind!.replace(/^Cluster/, "");
  return `${target.kind.startsWith("Service") ? user : ""} ${idOfRef(target)}`;
}

const holdsData = ({ kind }: ObjectRef): boolean => kind === "Secret" || kind === "ConfigMap";

/** Finds the object of the input that a reference was meant for. */
class Candidates {
  readonly #byScope: Map<string, KubeObject[]>;
  readonly #byName: Map<string, KubeObject[]>;
  readonly #uses: Set<string>;
  /** A program can read an object that its arguments or its operator's resources name. */
  readonly #mentioned: Set<string>;

  constructor({ objects, links }: ReleaseGraph) {
    this.#byScope = Map.groupBy(objects, (object) => idOfRef({ ...refOf(object), name: "" }));
    this.#byName = Map.groupBy(objects, (object) => refOf(object).name);
    this.#uses = new Set(links.map((link) => useOf(link, link.target)));
    this.#mentioned = new Set(
      objects.flatMap((object) =>
        isBuiltin(object) ? argumentsOf(object) : wordsIn({ ...object, metadata: {} }),
      ),
    );
  }

  for(link: Link): KubeObject | undefined {
    const { target, need, keys } = link;
    const isUnused = (object: KubeObject): boolean => !this.#uses.has(useOf(link, refOf(object)));
    const fits = (object: KubeObject): boolean =>
      keys.length > 0
        ? keys.every((key) => Object.hasOwn(dataOf(object), key))
        : need !== "extra" && !(holdsData(target) && this.#mentioned.has(object.metadata.name!));
    const isNear = (object: KubeObject): boolean => {
      const { name = "" } = object.metadata;
      return isMisspelling(name, target.name) || (isVariant(name, target.name) && fits(object));
    };
    const ofKind = this.#byScope.get(idOfRef({ ...target, name: "" })) ?? [];
    return ofKind.filter(isNear).find(isUnused) ?? this.#ofOtherKind(link).find(isUnused);
  }

  /** The object that a reference with a fixed namespace would find in another one. */
  inOtherNamespace(link: Link): KubeObject | undefined {
    return this.#byName
      .get(link.target.name)
      ?.find(
        (object) =>
          idOfRef({ ...refOf(object), namespace: link.target.namespace }) ===
            idOfRef(link.target) && !this.#uses.has(useOf(link, refOf(object))),
      );
  }

  /** Where a reference names its kind, that can be the mistake. */
  #ofOtherKind({ source, field, target }: Link): KubeObject[] {
    const kinds = {
      roleRef: ["Role", "ClusterRole"],
      "spec.scaleTargetRef": ["Deployment", "StatefulSet"],
    }[field];
    return (this.#byName.get(target.name) ?? []).filter(
      ({ kind, metadata: { namespace } }) =>
        kinds?.includes(kind!) && (!namespace || namespace === source.metadata.namespace),
    );
  }
}

/** One problem for the first of several links that have the same cause. */
function problemOf(
  links: readonly Link[],
  severity: Problem["severity"],
  message: string,
  ...details: string[]
): Problem {
  const [, ...others] = new Set(links.map(({ source }) => titleOf(refOf(source))));
  const { source, field } = links[0]!;
  const also = others.map((title) => `also used by ${title}`);
  return { severity, object: refOf(source), field, message, details: [...details, ...also] };
}

const placeOf = ({ source, field }: Link): string => `${idOf(source)} ${field}`;

/**
 * Judges the references to objects that do not exist.
 * @param before the release before an upgrade
 */
export function missingObjectProblems(graph: ReleaseGraph, before?: ReleaseGraph): Problem[] {
  const dangling = graph.links.filter(
    ({ faults, target }) => faults[0]?.type === "object" && !isInEveryNamespace(target),
  );
  if (dangling.length === 0) return [];
  const candidates = new Candidates(graph);
  const created = new Set(graph.objects.flatMap(namesCreatedBy));
  const existed = new Set(before?.objects.filter((object) => !isHelmHook(object)).map(idOf));
  const wereSound = new Set(before?.links.filter(({ object }) => object).map(placeOf));
  const wereMissing = new Set(before?.links.map(({ target }) => idOfRef(target)));
  const judge = (links: Link[]): Problem => {
    const { target, source, faults } = links[0]!;
    const fault = faults[0]!.message;
    const isCreated = holdsData(target) && created.has(target.name);
    const meant = isCreated ? undefined : candidates.for(links[0]!);
    if (meant) {
      const version =
        meant.kind === target.kind && meant.metadata.name === target.name
          ? ` in ${meant.apiVersion}`
          : "";
      return problemOf(
        links,
        "error",
        fault,
        `did you mean ${titleOf(refOf(meant))}${version}?`,
        `if ${titleOf(target)} is created elsewhere, pass it in --with`,
      );
    }
    if (existed.has(idOfRef(target)))
      return {
        severity: isCreated ? "warning" : "error",
        object: target,
        message: "the upgrade deletes it, although it is still used",
        details: [`by ${titleOf(refOf(source))}`],
      };
    if (!isCreated && !wereMissing.has(idOfRef(target)) && wereSound.has(placeOf(links[0]!)))
      return problemOf(
        links,
        "warning",
        `needs ${titleOf(target)}, which neither the base nor the input has`,
      );
    const elsewhere = isCreated ? undefined : candidates.inOtherNamespace(links[0]!);
    // Only a warning, because many manifests are meant for one particular --namespace.
    if (elsewhere)
      return problemOf(
        links,
        "warning",
        `needs ${titleOf(target)} in the namespace ${target.namespace}, and the input has it in ${elsewhere.metadata.namespace}`,
      );
    const note = assumedNote(
      target,
      links.flatMap(({ keys }) => keys),
    );
    const isNeeded = !isCreated && links.some(({ need }) => need !== "extra");
    return { ...problemOf(links, "assumed", note), fault: isNeeded ? fault : undefined };
  };
  return [...Map.groupBy(dangling, ({ target }) => idOfRef(target))].map(([missing, links]) => ({
    ...judge(links),
    missing,
  }));
}

/**
 * Judges the references to a port or a key that their target lacks.
 * @param havePodsFailed if so, the kubelet has reported the keys
 */
export function missingPartProblems({ links }: ReleaseGraph, havePodsFailed: boolean): Problem[] {
  const broken = links
    .flatMap((link) => link.faults.map((fault) => ({ ...link, ...fault })))
    .filter(({ type }) => type !== "object" && !(type === "key" && havePodsFailed))
    // An empty Secret is there for a program to fill.
    .filter(({ type, object }) => type !== "subPath" || Object.keys(dataOf(object!)).length > 0);
  const byCause = Map.groupBy(broken, ({ target, message }) => `${target.namespace} ${message}`);
  return [...byCause.values()].map((same) => problemOf(same, "error", same[0]!.message));
}

/** Finds the workloads that cannot start before a hook which runs once they are ready. */
export function lateHookProblems({ links }: ReleaseGraph): Problem[] {
  const isLate = ({ metadata }: KubeObject): boolean => {
    const events = metadata.annotations?.["helm.sh/hook"] ?? "";
    return events.includes("post-install") && !events.includes("pre-install");
  };
  const isAwaited = (source: KubeObject): boolean =>
    !isHelmHook(source) && groupOf(source) !== "batch";
  return links
    .filter(
      ({ source, object, need }) =>
        need === "start" && object && isLate(object) && isAwaited(source),
    )
    .map((link) =>
      problemOf(
        [link],
        "warning",
        `needs the post-install hook ${titleOf(link.target)}, so \`helm install --wait\` times out`,
      ),
    );
}
