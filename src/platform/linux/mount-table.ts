// Parses /proc/self/mountinfo (proc(5)).

import { readFileSync } from "node:fs";
import { isWithin } from "../is-within.ts";

/** Decodes the octal escapes in a mountinfo field. */
export const unescapeMountField = (field: string): string =>
  field.replace(/\\([0-7]{3})/g, (_, octal: string) =>
    String.fromCharCode(Number.parseInt(octal, 8)),
  );

export interface MountInfo {
  device: string;
  /** MAJOR:MINOR */
  deviceNumber: string;
  /** The directory of the file system that is mounted. */
  root: string;
  type: string;
  mountPoint: string;
  /** The options of this mount, such as ro and nosuid, without those of its file system. */
  options: readonly string[];
  /**
   * The propagation type (mount_namespaces(7)). A mount that is both shared and a slave is
   * "shared".
   */
  propagation: "shared" | "slave" | "private" | "unbindable";
}

const propagationOf = (tags: readonly string[]): MountInfo["propagation"] => {
  if (tags.some((tag) => tag.startsWith("shared:"))) return "shared";
  if (tags.some((tag) => tag.startsWith("master:"))) return "slave";
  return tags.includes("unbindable") ? "unbindable" : "private";
};

/** All mounts in this process's namespace, oldest first. */
export function mountTable(
  mountinfo: string = readFileSync("/proc/self/mountinfo", "utf8"),
): MountInfo[] {
  return mountinfo
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => {
      const [left = "", right = ""] = line.split(" - ");
      const [, , deviceNumber = "", root = "", mountPoint = "", options = "", ...tags] =
        left.split(" ");
      const [type = "", device = ""] = right.split(" ");
      return {
        device: unescapeMountField(device),
        deviceNumber,
        root: unescapeMountField(root),
        type,
        mountPoint: unescapeMountField(mountPoint),
        options: options.split(","),
        propagation: propagationOf(tags),
      };
    });
}

/** Returns the mount that contains `path`, which must not include symbolic links. */
export function mountOf(
  path: string,
  table: readonly MountInfo[] = mountTable(),
): MountInfo | undefined {
  const ancestors = table.filter(({ mountPoint: p }) => p === "/" || isWithin(path, p));
  // A later mount on the same mount point hides earlier ones.
  return ancestors.reduce<MountInfo | undefined>(
    (found, m) => (m.mountPoint.length >= (found?.mountPoint.length ?? 0) ? m : found),
    undefined,
  );
}
