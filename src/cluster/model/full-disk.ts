import { UsageError } from "../../api/options/usage-error.ts";

export const isOutOfSpace = (error: unknown): error is Error =>
  error instanceof Error &&
  /\b(ENOSPC|EDQUOT|no space left on device|database space exceeded)\b/i.test(error.message);

/** Turns ENOSPC into an error that names the path and a remedy. Returns other errors unchanged. */
export function explainFullDisk(error: unknown, path: string, alternative = ""): unknown {
  if (!isOutOfSpace(error)) return error;
  return new UsageError(
    `the disk of ${path} is full: free some space${alternative && `, or ${alternative}`} (${error.message})`,
  );
}
