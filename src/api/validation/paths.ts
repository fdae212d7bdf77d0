import type { Errors } from "./errors.ts";

/** A path that stays inside of its volume. */
export function relativePath(path: string, field: string, errors: Errors): void {
  if (path.startsWith("/")) errors.invalid(field, path, "must be a relative path");
  if (path.includes("..") && path.split("/").includes("..")) errors.invalid(field, path, "must not contain '..'");
}
