// What is mounted where, and whether others see what is mounted below it: /proc/self/mountinfo (proc(5)).
import { readFileSync } from "node:fs";

/** A field of mountinfo, whose spaces and the like are written in octal (proc(5)). */
export const unescaped = (field: string): string =>
  field.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));

export interface Mounted {
  device: string;
  type: string;
  mountPoint: string;
  /**
   * "shared" passes mounts below it on to its copies and takes theirs, "slave" only takes those of its master, and
   * "private" and "unbindable" do neither (mount_namespaces(7)). One that is both shared and a slave is "shared".
   */
  propagation: "shared" | "slave" | "private" | "unbindable";
}

const propagationOf = (tags: readonly string[]): Mounted["propagation"] => {
  if (tags.some((tag) => tag.startsWith("shared:"))) return "shared";
  if (tags.some((tag) => tag.startsWith("master:"))) return "slave";
  return tags.includes("unbindable") ? "unbindable" : "private";
};

/** All mounts of this process' namespace, in the order of their mounting. */
export function mountTable(mountinfo: string = readFileSync("/proc/self/mountinfo", "utf8")): Mounted[] {
  return mountinfo
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => {
      const [left = "", right = ""] = line.split(" - ");
      const [, , , , mountPoint = "", , ...tags] = left.split(" ");
      const [type = "", device = ""] = right.split(" ");
      return { device: unescaped(device), type, mountPoint: unescaped(mountPoint), propagation: propagationOf(tags) };
    });
}

/** The mount that a path is on. @param path without links */
export function mountOf(path: string, table: readonly Mounted[] = mountTable()): Mounted | undefined {
  const above = table.filter(({ mountPoint: p }) => p === "/" || path === p || path.startsWith(`${p}/`));
  // The last one that was mounted there hides those before.
  return above.reduce<Mounted | undefined>((found, m) => (m.mountPoint.length >= (found?.mountPoint.length ?? 0) ? m : found), undefined);
}
