// KWOK's Stage, kwok.x-k8s.io/v1alpha1: a transition of an object from one state to the next.

import type { Fields, Shape } from "../../api/config/shape.ts";
import type { KubeObject } from "../../api/object.ts";

export interface ExpressionFrom {
  expressionFrom?: string;
  jq?: { expression: string };
  cel?: { expression: string };
}

export interface MatchExpression {
  key?: string;
  operator?: string;
  values?: string[];
  jq?: { key: string; operator: string; values?: string[] };
  cel?: { expression: string };
}

export interface StagePatch {
  subresource?: string;
  root?: string;
  template?: string;
  type?: string;
  impersonation?: { username: string };
}

export interface StageEvent {
  type?: string;
  reason?: string;
  message?: string;
}
export interface StageFinalizers {
  add?: { value: string }[];
  remove?: { value: string }[];
  empty?: boolean;
}

export interface StageStep {
  event?: StageEvent;
  finalizers?: StageFinalizers;
  patch?: StagePatch;
  delete?: boolean;
  apply?: {
    template?: string;
    subresource?: string;
    type?: string;
    impersonation?: { username: string };
  };
}

export interface StageSpec {
  resourceRef: { apiGroup?: string; kind: string };
  selector?: {
    matchLabels?: Record<string, string>;
    matchAnnotations?: Record<string, string>;
    matchExpressions?: MatchExpression[];
  };
  weight?: number;
  weightFrom?: ExpressionFrom;
  delay?: {
    durationMilliseconds?: number;
    durationFrom?: ExpressionFrom;
    jitterDurationMilliseconds?: number;
    jitterDurationFrom?: ExpressionFrom;
  };
  immediateNextStage?: boolean;
  next?: {
    event?: StageEvent;
    finalizers?: StageFinalizers;
    delete?: boolean;
    patches?: StagePatch[];
    statusTemplate?: string;
    statusSubresource?: string;
    statusPatchAs?: { username: string };
  };
  steps?: StageStep[];
}

/**
 * KWOK's Stage: one transition of simulated objects, with a selector, a delay and the change to
 * make.
 */
export interface Stage extends KubeObject {
  spec: StageSpec;
}

const expression: Shape = { expression: "string" };
const from: Shape = { expressionFrom: "string", jq: expression, cel: expression };
const requirement: Fields = { key: "string", operator: "string", values: ["string"] };
const patch: Shape = { subresource: "string", root: "string", template: "string", type: "string" };
const actions: Fields = {
  event: { type: "string", reason: "string", message: "string" },
  finalizers: { add: [{ value: "string" }], remove: [{ value: "string" }], empty: "boolean" },
  delete: "boolean",
};

export const stageShape: Shape = {
  spec: {
    resourceRef: { apiGroup: "string", kind: "string" },
    selector: {
      matchLabels: { "*": "string" },
      matchAnnotations: { "*": "string" },
      matchExpressions: [{ ...requirement, jq: requirement, cel: expression }],
    },
    weight: "integer",
    weightFrom: from,
    delay: {
      durationMilliseconds: "integer",
      durationFrom: from,
      jitterDurationMilliseconds: "integer",
      jitterDurationFrom: from,
    },
    immediateNextStage: "boolean",
    next: { ...actions, patches: [patch], statusTemplate: "string", statusSubresource: "string" },
    steps: [{ ...actions, patch, apply: patch }],
  },
};
