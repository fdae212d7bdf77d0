// Warnings for object names that are used in pod names.
import { dns1123Label } from "../names.ts";
import type { KubeObject } from "../object.ts";

/** @param use what the name is used for */
export function nameWarnings(
  { metadata: { name = "" } }: KubeObject,
  use = "Pod names and hostnames",
): string[] {
  const messages = dns1123Label(name);
  if (messages.length === 0) return [];
  return [
    `metadata.name: this is used in ${use}, which can result in surprising behavior; a DNS label is recommended: [${messages.join(" ")}]`,
  ];
}
