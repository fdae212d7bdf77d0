// Boxes for objects, arrows for their references, and the facts that stand beside both.
import type * as core from "../../../../api/gen/core/v1.ts";
import {
  type Explanation,
  type Fact,
  sentenceOf,
} from "../../../../api/rules/explain/explanation.ts";
import { idOfRef, type ObjectRef } from "../../../../api/rules/references/objects.ts";
import type { Health } from "../health.ts";

export interface Problem {
  readonly verdict: Explanation["verdict"];
  /** One sentence. */
  readonly message: string;
}

export interface Box {
  readonly id: string;
  readonly ref: ObjectRef;
  /** Set if there is no object to open. */
  readonly absence?: "missing" | "optional" | "unknown" | undefined;
  readonly health?: Health | undefined;
  /** Such as hosts or ports. */
  readonly detail?: string | undefined;
  /** Set for a group of pods. */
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

export function mark(
  { problems }: Box | Arrow,
  facts: readonly Fact[],
  verdict: Problem["verdict"],
): void {
  for (const text of facts.map(sentenceOf)) {
    const message =
      text.length > MAX_MESSAGE_LENGTH ? `${text.slice(0, MAX_MESSAGE_LENGTH)}…` : text;
    if (!problems.some((other) => other.message === message)) problems.push({ verdict, message });
  }
}

/** The problems of a box and of the arrows that leave it. */
export const problemsAt = (box: Box): Problem[] =>
  [box, ...box.arrows.values()].flatMap(({ problems }) => problems);

export const isFailure = ({ verdict }: Problem): boolean => verdict === "failed";
