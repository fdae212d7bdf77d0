// The state machine of a rotation.
//
// Every machine passes three stages, and none enters a stage before all have finished the one
// before. So each machine accepts at all times what any other signs with, and a new rotation can
// begin wherever one has stopped.

/** The stages: trust the new keys as well, sign with them, and trust no others. */
export const stages = ["trust", "switch", "retire"] as const;
export type Stage = (typeof stages)[number];

/** How many workers restart at the same time. */
const WORKER_BATCH = 10;

/**
 * The cluster CAs that a machine's running processes use, as hashes. All other keys are rotated in
 * step with the cluster CA.
 */
export interface KeyState {
  trusted: readonly string[];
  /** The CA that issued the machine's own certificates. */
  issuer: string;
}

export interface MachineState extends KeyState {
  name: string;
  isControlPlane: boolean;
}

function stagesDone({ trusted, issuer }: KeyState, newCa: string): number {
  if (!trusted.includes(newCa)) return 0;
  if (issuer !== newCa) return 1;
  return trusted.length > 1 ? 2 : 3;
}

/**
 * Returns the next step, or undefined when the rotation is complete. Control planes restart one at
 * a time, for etcd's quorum, and before the workers, whose certificates and tokens they sign.
 */
export function nextStep<M extends MachineState>(
  machines: readonly M[],
  newCa: string,
): { stage: Stage; machines: M[] } | undefined {
  const minStagesDone = Math.min(...machines.map((machine) => stagesDone(machine, newCa)));
  const stage = stages[minStagesDone];
  if (!stage) return undefined;
  const behind = machines.filter((machine) => stagesDone(machine, newCa) === minStagesDone);
  const plane = behind.find(({ isControlPlane }) => isControlPlane);
  return { stage, machines: plane ? [plane] : behind.slice(0, WORKER_BATCH) };
}

/** The PEM of the certificates or public keys that a machine accepts after a stage. */
export function trustedAfter(stage: Stage, before: string, added: string): string {
  if (stage === "retire") return added;
  return before.includes(added) ? before : `${before.trimEnd()}\n${added}`;
}
