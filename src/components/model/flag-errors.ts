import { UsageError } from "../../api/options/usage-error.ts";

/** Runs `work`, and converts its error or rejection to the UsageError "SUBJECT: MESSAGE". */
export function withUsageError<T>(subject: string, work: () => T): T {
  const rethrow = (error: unknown): never => {
    throw new UsageError(`${subject}: ${(error as Error).message}`);
  };
  try {
    const result = work();
    return result instanceof Promise ? (result.catch(rethrow) as T) : result;
  } catch (error) {
    return rethrow(error);
  }
}

/** Returns `parse(value)`. A failure is reported in the words of Go's flag package. */
export const parseFlagValue = <T>(flag: string, value: string, parse: (value: string) => T): T =>
  withUsageError(`invalid value ${JSON.stringify(value)} for flag --${flag}`, () => parse(value));

/** @throws UsageError with all the problems at once, as upstream lists them */
export function checkFlags(problems: readonly (string | false | undefined)[]): void {
  const found = problems.filter((problem) => problem);
  if (found.length > 0)
    throw new UsageError(found.length > 1 ? `[${found.join(", ")}]` : `${found[0]}`);
}

/** Runs `check`, and returns the message of its UsageError as a list of one. */
export function problemsIn(check: () => unknown): string[] {
  try {
    check();
    return [];
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    return [error.message];
  }
}
