// The CEL match conditions of an authorization webhook.
import {
  type CompiledExpression,
  CostTracker,
  compileExpression,
  fromJson,
  PER_CALL_COST_LIMIT,
  typeOfSchema,
} from "../../../api/cel/mod.ts";
import type * as authorization from "../../../api/gen/authorization/v1.ts";

const text = { type: "string" } as const;
const texts = { type: "array", items: text } as const;
const requirement = {
  type: "object",
  properties: { key: text, operator: text, values: texts },
} as const;
const selector = {
  type: "object",
  properties: { rawSelector: text, requirements: { type: "array", items: requirement } },
} as const;

const spec = {
  type: "object",
  properties: {
    resourceAttributes: {
      type: "object",
      properties: {
        namespace: text,
        verb: text,
        group: text,
        version: text,
        resource: text,
        subresource: text,
        name: text,
        fieldSelector: selector,
        labelSelector: selector,
      },
    },
    nonResourceAttributes: { type: "object", properties: { path: text, verb: text } },
    user: text,
    groups: texts,
    extra: { type: "object", additionalProperties: texts },
    uid: text,
  },
} as const;

const options = { variables: { request: typeOfSchema(spec)! } };

type Selector = authorization.LabelSelectorAttributes | authorization.FieldSelectorAttributes;

const selectorWithZeroValues = ({ requirements = [] }: Selector): object => ({
  requirements: requirements.map((one) => ({ values: [], ...one })),
});

const emptyResource = {
  namespace: "",
  verb: "",
  group: "",
  version: "",
  resource: "",
  subresource: "",
  name: "",
};

/**
 * A condition sees every string, list and map, even an empty one. Only the two kinds of attributes
 * and the selectors can be absent.
 */
function withZeroValues(request: authorization.SubjectAccessReviewSpec): object {
  const { resourceAttributes: r, nonResourceAttributes: n } = request;
  const resourceAttributes = r && {
    ...emptyResource,
    ...r,
    ...(r.fieldSelector && { fieldSelector: selectorWithZeroValues(r.fieldSelector) }),
    ...(r.labelSelector && { labelSelector: selectorWithZeroValues(r.labelSelector) }),
  };
  return {
    user: "",
    uid: "",
    groups: [],
    extra: {},
    ...request,
    ...(resourceAttributes && { resourceAttributes }),
    ...(n && { nonResourceAttributes: { path: "", verb: "", ...n } }),
  };
}

/** Whether to call the webhook. Throws if an expression fails. */
export type Matcher = (request: authorization.SubjectAccessReviewSpec) => boolean;

/** Throws an Error for an expression that can't be compiled. */
export function compileMatchConditions(
  conditions: readonly { readonly expression: string }[],
  at: string,
): Matcher {
  const compiled = conditions.map(({ expression }, i): CompiledExpression => {
    const found = compileExpression(expression, options);
    const field = `${at}.matchConditions[${i}].expression: Invalid value: ${JSON.stringify(expression)}`;
    if ("error" in found) throw new Error(`${field}: ${found.error}`);
    if (found.type.name !== "bool") throw new Error(`${field}: must evaluate to bool`);
    return found;
  });
  return (request) => {
    const value = fromJson(withZeroValues(request) as never, spec);
    let problem: unknown;
    for (const { program } of compiled)
      try {
        if (
          program(
            (name) => (name === "request" ? value : undefined),
            new CostTracker(PER_CALL_COST_LIMIT),
          ) !== true
        )
          return false;
      } catch (error) {
        // A later false condition takes precedence over this error.
        problem ??= error;
      }
    if (problem) throw problem;
    return true;
  };
}
