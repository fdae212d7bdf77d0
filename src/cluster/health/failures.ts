// Decides which of a cluster's errors fail `up`. The others wait for the user's next step.
import type { Problem, ProblemCode } from "../model/problems.ts";

/** The user's own objects cause these, and need the running cluster to be changed. */
const ofObjects: readonly ProblemCode[] = ["AllNodesCordoned", "AllNodesFull", "AllNodesTainted"];

/** Another machine must start, or the user must bring something into the running cluster. */
const awaited: readonly ProblemCode[] = [
  "QuorumLost",
  "ApiServerUnreachable",
  "NodesUninitialized",
];

/** These never follow from something that is awaited. */
const independent: readonly ProblemCode[] = [
  "NodeCannotStartPods",
  "VolumeMissing",
  "ImagesMissing",
  "DiskFull",
  "InodesExhausted",
];

/** @param ownNodes the names of this machine's nodes */
export function failuresAmong(errors: readonly Problem[], ownNodes: readonly string[]): Problem[] {
  const isAwaited = ({ code, subject, cause }: Problem): boolean =>
    awaited.includes(code) ||
    cause === "AwaitsInstallation" ||
    (code === "NodeNotReady" && !ownNodes.includes(subject));
  // A machine that is off also makes its components unhealthy, and may have the DNS pods.
  return errors.some(isAwaited)
    ? errors.filter(({ code }) => independent.includes(code))
    : errors.filter(({ code }) => !ofObjects.includes(code));
}
