// Draws the objects and their references, and puts the facts of the explanations beside them.
import type * as core from "../../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../../api/object.ts";
import { distinct, type Explanation } from "../../../../api/rules/explain/explanation.ts";
import {
  CLAIM,
  GATEWAY,
  type Observations,
  objectsOf,
  routeKinds,
  workloadKinds,
} from "../../../../api/rules/explain/observations.ts";
import { isBuiltIn } from "../../../../api/rules/explain/services.ts";
import { pvcNamesOf } from "../../../../api/rules/pod-references.ts";
import { isActive } from "../../../../api/rules/pods.ts";
import type { Link } from "../../../../api/rules/references/graph.ts";
import { groupOf, idOf, idOfRef, refOf } from "../../../../api/rules/references/objects.ts";
import { textsAt } from "../../../../api/rules/references/references.ts";
import { conditionOf, healthOf, isFinished } from "../health.ts";
import { type Box, connect, Diagram, mark } from "./diagram.ts";
import { type Workload, workloadsOf } from "./owners.ts";

const MAX_HOSTS = 3;
const mountedKinds: readonly string[] = ["ConfigMap", "Secret", "PersistentVolumeClaim"];
const TRAFFIC = { carriesTraffic: true };

function describeHosts(object: KubeObject): string {
  const hosts = [
    ...new Set(["spec.rules.host", "spec.hostnames"].flatMap((path) => textsAt(object, path))),
  ];
  const more = hosts.length > MAX_HOSTS ? ` and ${hosts.length - MAX_HOSTS} more` : "";
  return hosts.slice(0, MAX_HOSTS).join(", ") + more;
}

const describePorts = ({ spec: { externalName, ports = [] } }: core.Service): string =>
  externalName ??
  ports
    .map(({ port, targetPort = port }) => (port === targetPort ? port : `${port}→${targetPort}`))
    .join(", ");

/** Whether it is a Job or a pod that will not run again. */
const hasEnded = ({ object }: Workload): boolean =>
  object !== undefined &&
  (isFinished(object as core.Pod) ||
    ["Complete", "Failed"].some((type) => conditionOf(object, type)));

/** @param explained by the ID of their object */
export function draw(observed: Observations, explained: ReadonlyMap<string, Explanation>): Diagram {
  const { snapshot } = observed;
  const diagram = new Diagram();
  const explanationsOf = (objects: readonly (KubeObject | undefined)[]): Explanation[] =>
    objects.flatMap((object) => (object && explained.get(idOf(object))) ?? []);

  function objectBox(object: KubeObject): Box {
    const resource = [`${object.kind!.toLowerCase()}s`, groupOf(object)].filter(Boolean).join(".");
    return diagram.box(refOf(object), { health: healthOf(resource, object, snapshot.now) });
  }

  /** The box at the end of a reference, whether or not its object exists. */
  function targetBox({ target, need }: Pick<Link, "target" | "need">): Box {
    const object = observed.find(target);
    if (object) return objectBox(object);
    if (!observed.isListed(target)) return diagram.box(target, { absence: "unknown" });
    // Another workload may require the same object.
    return need === "nothing" || need === "extra"
      ? diagram.box(target, { absence: "optional", id: `${idOfRef(target)}/optional` })
      : diagram.box(target, { absence: "missing" });
  }

  function addWorkload(workload: Workload): void {
    const { ref, object, job, pods } = workload;
    const box =
      object || workloadKinds.includes(`${ref.group}/${ref.kind}`)
        ? targetBox({ target: ref, need: "start" })
        : diagram.box(ref);
    const absence = snapshot.objects.has("/Pod") ? undefined : "unknown";
    const place =
      object?.kind === "Pod" ? box : connect(box, diagram.podsBox(box, { pods, absence }), TRAFFIC);
    const links = (object ? [object] : pods).flatMap((source) => observed.linksFrom(source));
    for (const link of links.filter(({ target }) => mountedKinds.includes(target.kind))) {
      // Admission adds this one to every pod.
      if (link.source.kind === "Pod" && link.target.name === "kube-root-ca.crt") continue;
      connect(box, targetBox(hasEnded(workload) ? { ...link, need: "nothing" } : link));
    }
    // Only the pods name the PVCs of claim templates and ephemeral volumes.
    for (const name of pods.filter(isActive).flatMap((pod) => [...pvcNamesOf(pod)])) {
      const target = { ...ref, group: "", kind: "PersistentVolumeClaim", name };
      connect(box, targetBox({ target, need: "start" }));
    }
    const [own] = explanationsOf([job, object]);
    const ofPods = own ? [own, ...own.causes] : explanationsOf(pods);
    for (const [{ facts, verdict }] of distinct(ofPods).filter(
      ([each]) => each.object.kind !== "PersistentVolumeClaim",
    ))
      mark(place, facts, own?.verdict ?? verdict);
  }

  function addService(service: core.Service, workloadOf: ReadonlyMap<unknown, Workload>): void {
    const box = diagram.box(refOf(service), { detail: describePorts(service) });
    const selection = observed.selectionOf(service);
    for (const workload of selection?.objects.flatMap((each) => workloadOf.get(each) ?? []) ?? [])
      if (!hasEnded(workload)) connect(box, diagram.box(workload.ref), TRAFFIC);
    const absence = snapshot.objects.has("/Pod") ? "missing" : "unknown";
    if (selection && box.arrows.size === 0)
      connect(box, diagram.podsBox(box, { absence }), TRAFFIC);
  }

  function addRoute(route: KubeObject): void {
    const box = diagram.box(refOf(route), { detail: describeHosts(route) });
    for (const link of observed.linksFrom(route))
      if (!/Namespace|Class$/.test(link.target.kind))
        connect(box, targetBox(link), { carriesTraffic: link.target.kind === "Service" });
  }

  // Targets come before the objects that refer to them, because only the first call describes a box.
  const workloadOf = new Map<unknown, Workload>();
  for (const workload of workloadsOf(snapshot)) {
    addWorkload(workload);
    for (const member of [workload.object, ...workload.pods]) workloadOf.set(member, workload);
  }
  const services = objectsOf<core.Service>(snapshot, "/Service").filter((each) => !isBuiltIn(each));
  for (const service of services) addService(service, workloadOf);
  const routes = objectsOf(snapshot, GATEWAY, ...routeKinds);
  for (const route of routes) addRoute(route);
  for (const object of [...services, ...routes, ...objectsOf(snapshot, CLAIM)])
    for (const { facts, verdict } of explanationsOf([object])) {
      const box = objectBox(object);
      const [only, another] = box.arrows.values();
      mark(object.kind === "Service" && only && !another ? only : box, facts, verdict);
    }
  return diagram;
}
