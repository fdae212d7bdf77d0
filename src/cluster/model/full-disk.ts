import { UsageError } from "../../api/options/usage-error.ts";

/** A full disk is found by whatever writes first, whose error names neither the path nor what to do. Returns other errors as they are. */
export function explainFullDisk(error: unknown, path: string, otherwise = ""): unknown {
  if (!(error instanceof Error) || !/\b(ENOSPC|EDQUOT|no space left on device|database space exceeded)\b/.test(error.message)) return error;
  return new UsageError(`the disk of ${path} is full: free some space${otherwise && `, or ${otherwise}`} (${error.message})`);
}
