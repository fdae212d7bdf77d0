import { readFileSync } from "node:fs";
import { UsageError } from "../../api/options/usage-error.ts";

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

/** For keys and certificates. An empty file, as during a copy, must not count as an unset flag. */
export const readPemFile = (flag: string, path: string): string =>
  readFlagFile(flag, path, (file) => {
    const text = readFileSync(file, "utf8");
    if (text.trim() === "") throw new Error("the file is empty");
    return text;
  });

/** Like `readFlagFile`, with the shorter message of the kubelet and the controller manager. */
export function readNamedFile(flag: string, path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    throw new UsageError(`--${flag}: ${(error as Error).message}`);
  }
}
