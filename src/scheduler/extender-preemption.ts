// The extenders' part in preemption: each can drop candidate nodes, and choose other victims.
import type * as core from "../api/gen/core/v1.ts";
import type { Cache } from "./cache.ts";
import type { Extender, RevisedVictims, Victims } from "./extenders/extender.ts";
import { byImportance, type Candidate } from "./preemption.ts";

/** Throws if an extender that is not ignorable fails, or gives an impossible answer. */
export async function reviseCandidates(
  pod: core.Pod,
  found: Candidate[],
  extenders: readonly Extender[],
  cache: Cache,
): Promise<Candidate[]> {
  let candidates = found;
  for (const extender of extenders) {
    if (!extender.supportsPreemption || candidates.length === 0) continue;
    try {
      const answer = await extender.preempt(pod, new Map(candidates.map(toEntry)));
      candidates = [...answer].flatMap(
        ([node, revised]) => toCandidate(extender, node, revised, cache) ?? [],
      );
    } catch (error) {
      if (!extender.ignorable) throw error;
    }
  }
  return candidates;
}

const toEntry = ({ nodeInfo, victims, numPdbViolations }: Candidate): [string, Victims] => [
  nodeInfo.name,
  { pods: victims.map(({ pod }) => pod), violations: numPdbViolations },
];

function toCandidate(
  extender: Extender,
  node: string,
  { uids, violations }: RevisedVictims,
  cache: Cache,
): Candidate | undefined {
  const nodeInfo = cache.node(node);
  if (!nodeInfo) throw new Error(`extender ${extender.name} named the unknown node "${node}"`);
  if (uids.length === 0) {
    if (extender.ignorable) return undefined;
    throw new Error(`expected at least one victim pod on node "${node}"`);
  }
  const victims = uids.map((uid) => {
    const victim = nodeInfo.pods.values().find(({ pod }) => pod.metadata.uid === uid);
    if (victim) return victim;
    throw new Error(`extender ${extender.name} named the victim ${uid}, which is not on "${node}"`);
  });
  return { nodeInfo, victims: victims.sort(byImportance), numPdbViolations: violations };
}
