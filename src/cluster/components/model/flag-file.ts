import { readFileSync } from "node:fs";
import { UsageError } from "../../../api/options/usage-error.ts";

/** @throws UsageError that names the flag */
export function readFlagFile(
  flag: string,
  path: string,
  load: (path: string) => string = (file) => readFileSync(file, "utf8"),
): string {
  try {
    return load(path);
  } catch (error) {
    throw new UsageError(
      `invalid value ${JSON.stringify(path)} for flag --${flag}: ${(error as Error).message}`,
    );
  }
}
