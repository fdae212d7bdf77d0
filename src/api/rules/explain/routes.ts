// What the controllers of Ingresses, Gateways and their routes report.
import type * as meta from "../../gen/meta/v1.ts";
import type * as networking from "../../gen/networking/v1.ts";
import type { KubeObject } from "../../object.ts";
import { WARNING_RESOLVED } from "../backend-events.ts";
import { valuesAt } from "../references/references.ts";
import {
  deletionFacts,
  type Explanation,
  explanationOf,
  type Fact,
  factOfEvent,
} from "./explanation.ts";
import type { Observations } from "./observations.ts";

/** The Warnings of kubun's controller that keep requests from their backend, by whether all fail. */
const warningReasons: Readonly<Record<string, boolean>> = {
  InvalidBackend: true,
  InvalidPath: true,
  UnenforcedRestriction: true,
  InvalidAnnotation: false,
  InvalidCertificate: false,
  LiteralPath: false,
  PathConflict: false,
};

/** A Warning holds until the controller has withdrawn it. */
function warningFacts(observed: Observations, route: KubeObject): Fact[] {
  const hasAddress = (route as networking.Ingress).status?.loadBalancer?.ingress?.length;
  const withdrawn: string[] = [];
  const facts: Fact[] = [];
  for (const fact of observed.eventsOf(route).map(factOfEvent)) {
    const { reason, report = "" } = fact;
    if (reason === WARNING_RESOLVED) withdrawn.push(report);
    const isFailure = report.startsWith("Responding with 503") || warningReasons[reason];
    // Only the newest counts, and the address withdraws it.
    const isUnserved =
      reason === "NotServed" && !hasAddress && !facts.some((each) => each.reason === reason);
    if (isUnserved || (isFailure !== undefined && !withdrawn.some((text) => text.endsWith(report))))
      facts.push({ ...fact, isFailure });
  }
  return facts;
}

/** The conditions of the Gateway API. A route that is refused gets 404, and a bad backend 500. */
const conditionFacts = (object: KubeObject): Fact[] =>
  ["status.conditions", "status.listeners|parents.conditions"]
    .flatMap((path) => valuesAt(object, path))
    .map(({ value }) => value as meta.Condition)
    .filter(
      ({ type, status }) => /^(Accepted|Programmed|ResolvedRefs)$/.test(type) && status !== "True",
    )
    .map(({ type, status, reason, message }) => ({
      reason,
      text: `${type} is ${status} (${reason})`,
      report: message,
      isFailure: object.kind !== "Gateway" && status === "False",
    }));

/** For an Ingress, a Gateway or a route. */
export function explainRoute(
  observed: Observations,
  route: KubeObject,
  explain: (object: KubeObject) => Explanation | undefined,
): Explanation | undefined {
  const links = observed
    .linksFrom(route)
    .filter(({ target }) => target.kind === "Service" || target.kind === "Gateway");
  const reported = [...warningFacts(observed, route), ...conditionFacts(route)];
  // Another controller may report nothing about a reference that leads nowhere.
  const isReported = (name: string): boolean =>
    reported.some(({ report = "" }) => report.split(/[^\w.-]/).includes(name));
  const dangling = links
    .filter(({ target }) => !isReported(target.name))
    .flatMap(({ faults }) => faults.map(({ message }) => ({ reason: "NotFound", text: message })));
  const facts = [
    ...new Map(
      [...reported, ...dangling].map((fact: Fact) => [fact.report ?? fact.text, fact]),
    ).values(),
    ...(route.metadata.deletionTimestamp ? deletionFacts(route) : []),
  ];
  const targets = new Set(links.flatMap(({ object }) => object ?? []));
  const causes = [...targets].flatMap((target) => explain(target) ?? []);
  if (facts.length + causes.length === 0) return undefined;
  return explanationOf(route, "does not serve all requests", facts, causes);
}
