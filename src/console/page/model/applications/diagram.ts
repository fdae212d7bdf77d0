// Boxes for objects, arrows for their references, and the problems that are marked on both.
import type * as core from "../../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../../api/object.ts";
import { idOfRef, type ObjectRef } from "../../../../api/rules/references/objects.ts";
import type { Health } from "../health.ts";

export interface Problem {
  /** "bad" if requests fail now, or a Job has failed. */
  readonly tone: "bad" | "busy";
  /** One or two words. */
  readonly label: string;
  /** One sentence. */
  readonly message: string;
  /** The same for all marks that have one cause. */
  readonly cause: string;
}

export interface Box {
  readonly id: string;
  readonly ref: ObjectRef;
  /** Set if there is no object to open. */
  readonly absence?: "missing" | "optional" | "unknown" | undefined;
  health?: Health | undefined;
  /** Such as hosts or ports. */
  readonly detail?: string | undefined;
  /** Set for a group of pods. The least healthy is first. */
  readonly pods?: readonly core.Pod[];
  /** By the ID of their target. */
  readonly arrows: Map<string, Arrow>;
  /** The problems that belong to none of its arrows. */
  readonly problems: Problem[];
}

export interface Arrow {
  readonly id: string;
  readonly from: Box;
  readonly to: Box;
  /** Requests take this way. Only such arrows join boxes into one application. */
  readonly carriesTraffic: boolean;
  readonly problems: Problem[];
}

const MAX_MESSAGE_LENGTH = 300;

export class Diagram {
  readonly boxes = new Map<string, Box>();
  readonly podHealth = new Map<KubeObject, Health>();

  /** Returns an object's box. Only the first call describes it. */
  box(
    ref: ObjectRef,
    description: Partial<Pick<Box, "id" | "absence" | "health" | "detail" | "pods">> = {},
  ): Box {
    const { id = idOfRef(ref) } = description;
    const box = this.boxes.get(id) ?? { ...description, id, ref, arrows: new Map(), problems: [] };
    this.boxes.set(id, box);
    return box;
  }

  /** The pods of a workload, or those that a Service lacks. */
  podsBox(owner: Box, description: Pick<Box, "absence" | "detail" | "pods">): Box {
    return this.box(owner.ref, { pods: [], ...description, id: `${owner.id}/pods` });
  }
}

export function connect(from: Box, to: Box, { carriesTraffic = false } = {}): Arrow {
  const id = `${from.id} ${to.id}`;
  const arrow = from.arrows.get(to.id) ?? { id, from, to, carriesTraffic, problems: [] };
  from.arrows.set(to.id, arrow);
  return arrow;
}

export type Finding = Omit<Problem, "cause"> & { readonly cause?: string };

/** Without a cause, the problem belongs to this place alone. */
export function mark({ id, problems }: Box | Arrow, finding: Finding): void {
  const text = finding.message.trim().replace(/\s+/g, " ");
  const message = text.length > MAX_MESSAGE_LENGTH ? `${text.slice(0, MAX_MESSAGE_LENGTH)}…` : text;
  const { cause = `${id} ${message}` } = finding;
  if (!problems.some((other) => other.cause === cause))
    problems.push({ ...finding, message, cause });
}

/** Turns failures into warnings, where requests are known to succeed. */
export function soften({ problems }: Box | Arrow): void {
  for (const [i, problem] of problems.entries()) problems[i] = { ...problem, tone: "busy" };
}

/** The problems of a box and of the arrows that leave it. */
export const problemsAt = (box: Box): Problem[] =>
  [box, ...box.arrows.values()].flatMap(({ problems }) => problems);

export interface Cause extends Problem {
  /** The objects that it affects. */
  readonly boxes: readonly Pick<Box, "id" | "ref">[];
}

/** Each cause once, with the failures first. */
export function causesOf({ boxes }: Diagram): Cause[] {
  const marks = [...boxes.values()]
    .flatMap((box) => problemsAt(box).map((problem) => ({ box, problem })))
    .sort((a, b) => Number(b.problem.tone === "bad") - Number(a.problem.tone === "bad"));
  return Array.from(Map.groupBy(marks, ({ problem }) => problem.cause).values(), (same) => ({
    ...same[0]!.problem,
    boxes: [...new Set(same.map(({ box }) => box))],
  }));
}
