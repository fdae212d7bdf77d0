import type * as core from "../gen/core/v1.ts";
import type { Errors } from "./errors.ts";

/** A path that stays inside of its volume. */
export function relativePath(path: string, field: string, errors: Errors): void {
  if (path.startsWith("/")) errors.invalid(field, path, "must be a relative path");
  if (path.includes("..") && path.split("/").includes("..")) errors.invalid(field, path, "must not contain '..'");
}

/** Every container of a pod with its field path, in the order in which upstream visits them. */
export const containersWithPaths = (spec: core.PodSpec, field: string): [container: core.Container, field: string][] =>
  (["initContainers", "containers", "ephemeralContainers"] as const).flatMap((list) =>
    (spec[list] ?? []).map((container, i): [core.Container, string] => [container as core.Container, `${field}.${list}[${i}]`]),
  );
