// Adds Ingresses, Gateways and their routes to the diagram.
import type * as networking from "../../../../api/gen/networking/v1.ts";
import type { KubeObject } from "../../../../api/object.ts";
import { WARNING_RESOLVED } from "../../../../api/rules/backend-events.ts";
import {
  classNameOf,
  ingressFilter,
  unservedReason,
} from "../../../../api/rules/ingress-classes.ts";
import { idOfRef, refOf, titleOf } from "../../../../api/rules/references/objects.ts";
import { textsAt, valuesAt } from "../../../../api/rules/references/references.ts";
import { type Condition, conditionOf } from "../health.ts";
import { isRecent } from "../settling.ts";
import { type Context, markFault } from "./context.ts";
import { type Arrow, type Box, connect, type Finding, mark, problemsAt } from "./diagram.ts";
import { INGRESS_CLASS, objectsOf } from "./snapshot.ts";
import { hasNoWeight } from "./traffic.ts";

const MAX_HOSTS = 3;

interface ParentStatus {
  parentRef: { name: string; namespace?: string };
  conditions?: Condition[];
}

/** The controller's messages go on with a remedy, which the object's Events show. */
const firstSentence = (text: string): string => text.split(". ")[0]!;

function describeHosts(object: KubeObject): string {
  const hosts = [
    ...new Set(["spec.rules.host", "spec.hostnames"].flatMap((path) => textsAt(object, path))),
  ];
  const more = hosts.length > MAX_HOSTS ? ` and ${hosts.length - MAX_HOSTS} more` : "";
  return hosts.slice(0, MAX_HOSTS).join(", ") + more;
}

/** The warnings of kubun's controller that keep requests from their backend, or may do so. */
const warningTones: Readonly<Record<string, Finding["tone"]>> = {
  InvalidBackend: "bad",
  InvalidPath: "bad",
  UnenforcedRestriction: "bad",
  InvalidAnnotation: "busy",
  InvalidCertificate: "busy",
  LiteralPath: "busy",
  PathConflict: "busy",
};

/** The kind of object that a warning is about. The graph of references may have marked it. */
const warningTargets: Readonly<Record<string, string>> = {
  InvalidBackend: "Service",
  InvalidCertificate: "Secret",
};

const arrowNamedIn = (message: string, arrows: readonly Arrow[]): Arrow | undefined =>
  arrows.find(({ to }) => message.split(/[^\w.-]/).includes(to.ref.name));

function markWarnings(context: Context, object: KubeObject, box: Box): void {
  const events = context.eventsOf(object);
  const resolutions = events.filter(({ reason }) => reason === WARNING_RESOLVED);
  for (const { reason = "", message: text = "", lastTimestamp = "" } of events) {
    const message = text.replace("(combined from similar events): ", "");
    const tone = message.startsWith("Responding with 503") ? "bad" : warningTones[reason];
    const isResolved = resolutions.some(
      (each) => each.message?.endsWith(message) && (each.lastTimestamp ?? "") >= lastTimestamp,
    );
    if (!tone || isResolved) continue;
    const arrows = [...box.arrows.values()].filter(
      ({ to }) => to.ref.kind === warningTargets[reason],
    );
    const arrow = arrowNamedIn(message, arrows);
    if (!arrow?.problems.length)
      mark(arrow ?? box, { tone, label: reason, message: firstSentence(message) });
  }
}

/** A rule of a route responds with 500 unless it has a backend with a weight, or a redirect. */
function markEmptyRules(route: KubeObject, box: Box): void {
  for (const { field, value: rule } of valuesAt(route, "spec.rules")) {
    const responds =
      valuesAt(rule, "backendRefs").some(
        ({ value }) => (value as { weight?: number }).weight !== 0,
      ) || valuesAt(rule, "filters.requestRedirect|extensionRef").length > 0;
    if (!responds)
      mark(box, {
        tone: "bad",
        label: "No backend",
        message: `${field} has no backend with a weight above 0`,
      });
  }
}

function addWithReferences(context: Context, object: KubeObject): Box {
  const box = context.diagram.box(refOf(object), { detail: describeHosts(object) });
  for (const link of context.linksFrom(object)) {
    const { target, need, faults } = link;
    if (target.kind === "IngressClass" || (target.kind === "GatewayClass" && faults.length === 0))
      continue;
    const arrow = connect(box, context.targetBox(link), {
      carriesTraffic: target.kind === "Service",
    });
    const mayWork =
      need === "extra" ? !conditionOf(object, "Programmed", "False") : hasNoWeight(link);
    for (const fault of faults) markFault(arrow, fault, mayWork ? "busy" : "bad");
  }
  markWarnings(context, object, box);
  const { deletionTimestamp, finalizers = [] } = object.metadata;
  if (deletionTimestamp) {
    const message = `It is being deleted, and waits for ${finalizers.join(", ")}`;
    mark(box, { tone: "busy", label: "Terminating", message });
  }
  return box;
}

/** A controller needs a moment to write the first status. */
const isNew = ({ snapshot }: Context, { metadata }: KubeObject): boolean =>
  isRecent(metadata.creationTimestamp, snapshot.now);

function whyUnserved({ snapshot }: Context, ingress: networking.Ingress): Finding {
  const classes = objectsOf<networking.IngressClass>(snapshot, INGRESS_CLASS);
  if (!snapshot.objects.has(INGRESS_CLASS) || ingressFilter(classes)(ingress))
    return { tone: "busy", label: "No address", message: "No controller has published an address" };
  const { message, isCertain } = unservedReason(ingress, classes);
  return {
    tone: isCertain ? "bad" : "busy",
    label: "Not served",
    message: firstSentence(message),
    cause: message,
  };
}

export function addIngress(context: Context, ingress: networking.Ingress): void {
  const box = addWithReferences(context, ingress);
  // A controller can serve a class that has no IngressClass, so the address decides.
  if (ingress.status?.loadBalancer?.ingress?.length) return;
  const problem = whyUnserved(context, ingress);
  if (problem.label === "No address" && isNew(context, ingress)) return;
  const name = classNameOf(ingress);
  const target = name && { group: "networking.k8s.io", kind: "IngressClass", name };
  const place = target ? connect(box, context.targetBox({ target, need: "function" })) : box;
  mark(place, problem);
}

const conditionProblem = (what: string, { type, reason = type, message }: Condition): Finding => ({
  tone: "bad",
  label: reason,
  message: `${what}: ${message || reason}`,
});

export function addGateway(context: Context, gateway: KubeObject): void {
  const box = addWithReferences(context, gateway);
  const failed =
    conditionOf(gateway, "Programmed", "False") ??
    (isNew(context, gateway) ? undefined : conditionOf(gateway, "Programmed", "Unknown"));
  const ofListener = valuesAt(gateway, "status.listeners.conditions")
    .map(({ value }) => value as Condition)
    .find(
      ({ type, status }) => status === "False" && (type === "ResolvedRefs" || type === "Accepted"),
    );
  if (failed && problemsAt(box).length === 0)
    mark(box, conditionProblem(`${titleOf(box.ref)} is not programmed`, ofListener ?? failed));
}

/** The Gateways must have been added. */
export function addRoute(context: Context, route: KubeObject): void {
  const box = addWithReferences(context, route);
  markEmptyRules(route, box);
  const links = context.linksFrom(route);
  const statuses = valuesAt(route, "status.parents").map(({ value }) => value as ParentStatus);
  const parents = links.filter(({ field }) => field.startsWith("spec.parentRefs"));
  if (parents.length === 0)
    mark(box, { tone: "bad", label: "Not served", message: "The route has no parentRefs" });
  for (const { target } of parents) {
    const arrow = box.arrows.get(idOfRef(target));
    if (
      !arrow ||
      arrow.problems.length > 0 ||
      problemsAt(arrow.to).some(({ tone }) => tone === "bad")
    )
      continue;
    const accepted = statuses
      .filter(
        ({ parentRef: { name, namespace = box.ref.namespace } }) =>
          name === target.name && namespace === target.namespace,
      )
      .flatMap(({ conditions = [] }) => conditions.filter(({ type }) => type === "Accepted"));
    const refusal = accepted.find(({ status }) => status === "False");
    const message = `${titleOf(target)} has not accepted the route`;
    if (refusal) mark(arrow, conditionProblem(message, refusal));
    else if (accepted.length === 0 && !isNew(context, route))
      mark(arrow, { tone: "busy", label: "Not served", message });
  }
  const backends = [...box.arrows.values()].filter(({ carriesTraffic }) => carriesTraffic);
  const unresolved = statuses
    .flatMap(({ conditions = [] }) => conditions)
    .find(({ type, status }) => type === "ResolvedRefs" && status === "False");
  if (!unresolved || backends.some(({ problems }) => problems.length > 0)) return;
  const named = arrowNamedIn(unresolved.message ?? "", backends);
  mark(named ?? box, conditionProblem("A backend is refused", unresolved));
}
