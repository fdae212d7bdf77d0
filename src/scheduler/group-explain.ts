// What a pending pod's group waits for, in the words of `kubun explain-scheduling`.
import type * as core from "../api/gen/core/v1.ts";
import type * as scheduling from "../api/gen/scheduling/v1beta1.ts";
import { condition } from "../api/rules/conditions.ts";
import { groupKeyOf, minCountOf } from "../api/rules/pod-groups.ts";
import { isTerminal } from "../api/rules/pods.ts";
import type { Lister } from "../client/store.ts";
import type { Cache } from "./cache.ts";
import { GroupMembers, inconsistency } from "./group-members.ts";
import { podKey } from "./pod-info.ts";

/** Undefined if the group does not hold the pod back. */
export function groupWait(
  key: string,
  pod: core.Pod,
  groups: Lister<scheduling.PodGroup>,
  allPods: readonly core.Pod[],
  cache: Cache,
): string | undefined {
  const others = allPods.filter(
    (other) => groupKeyOf(other) === key && podKey(other) !== podKey(pod) && !isTerminal(other),
  );
  const members = new GroupMembers(groups, cache);
  for (const member of [pod, ...others]) members.setPod(member);
  const missing = members.missing(key);
  if (missing) return missing;
  const gated = others.find(({ spec }) => spec.schedulingGates?.length);
  if (gated) return `the PodGroup ${key} waits for the scheduling gates of ${podKey(gated)}`;
  const group = members.group(key)!;
  const problem = inconsistency(group, [pod, ...others]);
  if (problem) return `in the PodGroup ${key}, ${problem}`;
  const needed = minCountOf(group) - members.placed(key).length;
  // A single pod's own nodes tell more than its group does.
  if (needed <= 1) return undefined;
  const failures = [pod, ...others].flatMap((member) => {
    const { status, message = "" } = condition(member, "PodScheduled") ?? {};
    return status === "False" ? { name: podKey(member), message } : [];
  });
  if (failures.length === 0) return undefined;
  const unfit = failures.find(({ message }) => message.startsWith("0/"));
  return [
    `the PodGroup ${key} needs room for ${needed} pods at once`,
    ...(unfit ? [`after the pods before it, ${unfit.name} finds ${unfit.message}`] : []),
  ].join("; ");
}
