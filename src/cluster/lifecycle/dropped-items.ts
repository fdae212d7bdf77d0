// Warns of the items that a request drops from a list, such as the flags of a component.

import { resolve } from "node:path";
import { type ClusterFile, roleOf } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { remedyLine } from "../model/remedy.ts";
import { service } from "../model/service-start.ts";
import { fieldPlaceholder, type SpecValues } from "../model/spec.ts";
import { flagsOfValues } from "../spec/changes.ts";
import { mapSpecPaths } from "../spec/files.ts";
import { droppedItems } from "../spec/resolve.ts";

function startCommand(stored: ClusterFile, isService: boolean): string[] {
  const verb = roleOf(stored) === "worker" ? "join" : "up";
  return isService ? ["install", verb] : [verb, "--detach"];
}

/** Returns templates of a SpecError. */
export function droppedItemWarnings(
  dir: DataDir,
  stored: ClusterFile,
  request: SpecValues,
  isService = service.start !== undefined,
): Promise<string[]> {
  const warnings = droppedItems(stored, request).map(async ({ key, names, keeping }) => {
    const warning = `${fieldPlaceholder(key)} no longer includes ${names.join(", ")}`;
    // Mounts and the settings of single nodes are written in a ClusterSpec file.
    if ((keeping[key] as unknown[]).some((item) => typeof item === "object")) return warning;
    const flags = flagsOfValues(await mapSpecPaths(keeping, (path) => resolve(dir.path, path)));
    const line = remedyLine([...startCommand(stored, isService), ...flags], dir);
    return `${warning}. To keep ${names.length > 1 ? "them" : "it"}, run:\n  ${line}`;
  });
  return Promise.all(warnings);
}
