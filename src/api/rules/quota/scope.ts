import { type Operator, satisfiesRequirement } from "../selectors.ts";
import type { Scope } from "./evaluator.ts";

const operators: Record<Scope["operator"], Operator> = {
  In: "in",
  NotIn: "notin",
  Exists: "exists",
  DoesNotExist: "!",
};

/** Whether a class name, or its absence, matches a scope requirement. */
export const matchesScopeSelector = (
  { operator, values = [] }: Scope,
  name: string | undefined,
): boolean => satisfiesRequirement({ operator: operators[operator], values }, name || undefined);
