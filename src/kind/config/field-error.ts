import { UsageError } from "../../api/options/usage-error.ts";

/** Reports a setting that has no effect. `fieldPath` is its path in kind's file. */
export type Warn = (fieldPath: string, message: string) => void;

/** The remedy for what needs nodes that are Docker containers. */
export const USE_NODE_IMAGE =
  "use the real kind with kubun's node image for that (docs/coming-from-kind-or-k3s.md)";

/** A setting of kind's file that is invalid, or that kubun has no equivalent of. */
export class FieldError extends UsageError {
  constructor(fieldPath: string, problem: string) {
    // `SpecDraft.add` parses each item as a one-element list, so errors start with "[0].field".
    // Replace "[0]" with the item's real path.
    super(problem.startsWith("[0].") ? fieldPath + problem.slice(3) : `${fieldPath}: ${problem}`);
  }
}

/** Runs `work`, and converts any error or rejection to a FieldError for `fieldPath`. */
export function withFieldPath<T>(fieldPath: string, work: () => T): T {
  const rethrow = (error: unknown): never => {
    throw error instanceof FieldError ? error : new FieldError(fieldPath, (error as Error).message);
  };
  try {
    const result = work();
    return result instanceof Promise ? (result.catch(rethrow) as T) : result;
  } catch (error) {
    return rethrow(error);
  }
}
