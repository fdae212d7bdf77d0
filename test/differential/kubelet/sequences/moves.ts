// Chooses what happens next to a pod that is at rest.
import type * as core from "../../../../src/api/gen/core/v1.ts";
import { isSidecar } from "../../../../src/api/rules/pods.ts";
import type { Random } from "../../api/edits.ts";
import type { ProbeType, Step } from "./journal.ts";
import { isProbedFor, type Subject } from "./subject.ts";

export type Move =
  | { type: "release"; name: string; step: Step; code: number }
  | { type: "probe"; name: string; probe: ProbeType; fails: boolean }
  | { type: "deletion" | "deadline" };

/** Moves after which a pod is brought to its end. */
const MAX_FREE_MOVES = 5;

/** A second restart would wait for the back-off, whose states depend on the time. */
const mayRestart = (subject: Subject, spec: core.Container): boolean =>
  subject.journalOf(spec).runs === 1;

/** The moves that let the pod go on. */
function releases(random: Random, subject: Subject, spec: core.Container): Move[] {
  const { name } = spec;
  const { held, isAlive, failing } = subject.journalOf(spec);
  const code = mayRestart(subject, spec) && random.chance(0.3) ? 3 : 0;
  if (held.length > 0) return held.map((step) => ({ type: "release", name, step, code }));
  if (!isAlive || subject.isBlocked) return [];
  if (subject.pod.spec.initContainers?.includes(spec) && !isSidecar(spec))
    return [{ type: "release", name, step: "run", code }];
  return failing.has("startup") ? [{ type: "probe", name, probe: "startup", fails: false }] : [];
}

/** The moves that disturb a container, also while the kubelet waits for another. */
function disturbances(random: Random, subject: Subject, spec: core.Container): Move[] {
  const { name } = spec;
  const { held, failing } = subject.journalOf(spec);
  if (!subject.isShownAlive(spec) || name === "late") return [];
  const moves: Move[] = [];
  const code = random.pick([0, 7]);
  const isFinal = subject.isTerminating || !subject.restartsAfter(spec, code);
  if (held.length === 0 && (isFinal || mayRestart(subject, spec)))
    moves.push({ type: "release", name, step: "run", code });
  if (!subject.statusOf(spec)?.started) return moves;
  if (isProbedFor(spec, "readiness"))
    moves.push({ type: "probe", name, probe: "readiness", fails: !failing.has("readiness") });
  if (isProbedFor(spec, "liveness") && !subject.isBlocked && mayRestart(subject, spec))
    moves.push({ type: "probe", name, probe: "liveness", fails: true });
  return moves;
}

function endings(random: Random, subject: Subject): Move[] {
  if (subject.isTerminating) return [];
  const last = subject.containers.at(-1)!;
  if (subject.journalOf(last).held.includes("listen")) return [];
  if (!subject.isBlocked) return [{ type: random.chance(0.25) ? "deadline" : "deletion" }];
  // After a hook, upstream starts the remaining containers of a deleted pod, only to stop them.
  const isLastHook = subject.journalOf(last).held.includes("postStart");
  return isLastHook ? [{ type: "deletion" }] : [];
}

/** @param count the number of moves so far */
export function nextMove(random: Random, subject: Subject, count: number): Move {
  const onward = subject.containers.flatMap((spec) => releases(random, subject, spec));
  const ending = endings(random, subject);
  const disturbing = subject.containers.flatMap((spec) => disturbances(random, subject, spec));
  const isFree = count < MAX_FREE_MOVES;
  if (ending.length > 0 && random.chance(isFree ? 0.12 : 0.5)) return random.pick(ending);
  if (isFree && disturbing.length > 0 && (onward.length === 0 || random.chance(0.25)))
    return random.pick(disturbing);
  return random.pick(onward.length > 0 ? onward : ending);
}
