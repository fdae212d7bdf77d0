import { UsageError } from "../../../api/options/usage-error.ts";

/** Reports a setting that has no effect. `place` is its path in kind's file. */
export type Warn = (place: string, message: string) => void;

/** A setting of kind's file that is invalid, or that kubun has no equivalent of. */
export class FieldError extends UsageError {
  constructor(place: string, problem: string) {
    // `Draft.add` parses each item as a one-element list, so errors start with "[0].field". Replace "[0]" with the item's real path.
    super(problem.startsWith("[0].") ? place + problem.slice(3) : `${place}: ${problem}`);
  }
}

/** Runs `work`, and converts any error or rejection to a FieldError for the field path `place`. */
export function withFieldPath<T>(place: string, work: () => T): T {
  const rethrow = (error: unknown): never => {
    throw error instanceof FieldError ? error : new FieldError(place, (error as Error).message);
  };
  try {
    const result = work();
    return result instanceof Promise ? (result.catch(rethrow) as T) : result;
  } catch (error) {
    return rethrow(error);
  }
}
