// Finds why an object is not ready, in the objects that it owns and in their Events.
import type * as core from "../api/gen/core/v1.ts";
import type { KubeObject } from "../api/object.ts";
import { condition } from "../api/rules/conditions.ts";
import { containerFailures } from "../api/rules/container-failures.ts";
import {
  builtin,
  type Collection,
  coreEvents,
  cronJobs,
  daemonSets,
  deployments,
  jobs,
  persistentVolumeClaims,
  pods,
  replicaSets,
  statefulSets,
} from "./resources.ts";
import type { ApiTransport } from "./transport.ts";

/** Owners come before what they can own. */
const ownedCollections: readonly Collection[] = [
  cronJobs,
  deployments,
  statefulSets,
  daemonSets,
  jobs,
  replicaSets,
  pods,
  persistentVolumeClaims,
];

const MAX_CAUSES = 3;

function podProblems(pod: core.Pod, now: number): string[] {
  const scheduled = condition(pod, "PodScheduled");
  if (scheduled?.status === "False")
    return [`cannot be scheduled: ${scheduled.message ?? scheduled.reason}`];
  if (pod.status?.reason) return [`${pod.status.reason}: ${pod.status.message}`];
  return containerFailures(pod, now).map(({ container, description, messages }) =>
    [`container ${container} ${description}`, ...messages].join(": "),
  );
}

/** Returns up to three different problems, each with the first object that has it. */
export async function causesOf(
  transport: ApiTransport,
  of: Collection,
  object: KubeObject,
  now: number,
): Promise<string[]> {
  const list = async <T>({ group, version, resource }: Collection<T>): Promise<readonly T[]> =>
    (await transport.list<T>({ group, version, resource, namespace: object.metadata.namespace }))
      .items;
  const [events, ...candidates] = await Promise.all([
    list(coreEvents),
    ...ownedCollections.map(list),
  ]);
  const family = new Map([[object.metadata.uid, { kind: of.kind, member: object }]]);
  for (const [index, { kind }] of ownedCollections.entries())
    for (const member of candidates[index]!)
      if (member.metadata.ownerReferences?.some(({ uid }) => family.has(uid)))
        family.set(member.metadata.uid, { kind, member });
  const lastWarnings = new Map(
    events.filter(({ type }) => type === "Warning").map((e) => [e.involvedObject.uid, e]),
  );
  const causes = new Map<string, string>();
  for (const [uid, { kind, member }] of family) {
    const problems = kind === pods.kind ? podProblems(member as core.Pod, now) : [];
    const warning = lastWarnings.get(uid);
    if (problems.length === 0 && warning) problems.push(`${warning.reason}: ${warning.message}`);
    for (const problem of problems)
      if (!causes.has(problem)) causes.set(problem, `${kind} ${member.metadata.name}: ${problem}`);
  }
  return [...causes.values()].slice(0, MAX_CAUSES);
}

/** The control plane's components that fail their health checks, in the words of `kubun status`. */
export async function unhealthyComponents(transport: ApiTransport): Promise<string[]> {
  const { items } = await transport.list<core.ComponentStatus>(builtin("v1/ComponentStatus"));
  return items.flatMap(({ metadata, conditions = [] }) =>
    conditions
      .filter(({ status }) => status === "False")
      .map(({ message }) => `${metadata.name} is not healthy: ${message}`),
  );
}
