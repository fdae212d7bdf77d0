import { parseReference } from "../../api/rules/image-reference.ts";
import { UsageError } from "../model/flags.ts";

/** @param what the argument or flag: "flag --tag" */
export function checkedName(name: string, what: string): string {
  try {
    parseReference(name);
    return name;
  } catch (error) {
    throw new UsageError(
      `invalid value ${JSON.stringify(name)} for ${what}: ${(error as Error).message}`,
    );
  }
}

/**
 * Validates a name for tagging an image. Throws a UsageError if the name is invalid or contains a
 * digest.
 */
export function checkedTag(name: string, what: string): string {
  if (!checkedName(name, what).includes("@")) return name;
  throw new UsageError(
    `invalid value ${JSON.stringify(name)} for ${what}: a digest comes from an image's content; use a tag`,
  );
}
