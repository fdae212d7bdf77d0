import { readFileSync } from "node:fs";
import { parseFlagValue, withUsageError } from "./flag-errors.ts";

/** @throws UsageError that names the flag */
export function readFlagFile(
  flag: string,
  path: string,
  load: (path: string) => string = (file) => readFileSync(file, "utf8"),
): string {
  return parseFlagValue(flag, path, load);
}

/** For keys and certificates. An empty file, as during a copy, must not count as an unset flag. */
export const readPemFile = (flag: string, path: string): string =>
  readFlagFile(flag, path, (file) => {
    const text = readFileSync(file, "utf8");
    if (text.trim() === "") throw new Error("the file is empty");
    return text;
  });

/** Like `readFlagFile`, with a message that does not quote the path. */
export function readNamedFile(flag: string, path: string): string {
  return withUsageError(`--${flag}`, () => readFileSync(path, "utf8"));
}
