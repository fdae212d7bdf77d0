// Whether a group of cgroup v2 can hold the groups of pods, by the rules of the kernel's
// cgroup-v2.rst for threads and for internal processes.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

export const groupWords = (dir: string, file: string): string[] =>
  readFileSync(join(dir, file), "utf8").split(/\s+/).filter(Boolean);

export const childGroups = (dir: string): string[] =>
  readdirSync(dir, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => join(dir, name));

export interface GroupState {
  /** "domain", "domain threaded", "domain invalid" or "threaded". */
  type: string;
  hasThreadedChild: boolean;
  /** Whether it holds a process of another PID namespace, which cannot be moved from this one. */
  hasForeignProcess: boolean;
  /** cgroup.max.depth, or Infinity. */
  maxDepth: number;
  /** cgroup.max.descendants, or Infinity. */
  maxDescendants: number;
}

/** The levels down to a container of an isolated node. */
const MIN_DEPTH = 8;
/** A node's own groups, and those of a few pods. */
const MIN_DESCENDANTS = 32;

/** Undefined if pods can get cgroups below the group, once its processes have moved to a child. */
export function whyNoPodCgroups(group: GroupState): string | undefined {
  if (!["domain", "domain threaded"].includes(group.type)) return `is of the type ${group.type}`;
  if (group.hasThreadedChild) return "has a threaded child, beside which no cgroup takes processes";
  if (group.hasForeignProcess) return "holds a process from outside this PID namespace";
  if (group.maxDepth < MIN_DEPTH) return `has the cgroup.max.depth ${group.maxDepth}`;
  if (group.maxDescendants < MIN_DESCENDANTS)
    return `has the cgroup.max.descendants ${group.maxDescendants}`;
  return undefined;
}

const typeOf = (dir: string): string => groupWords(dir, "cgroup.type").join(" ");
const limitOf = (dir: string, file: string): number =>
  Number(groupWords(dir, file)[0]!.replace("max", "Infinity"));

/** Like `whyNoPodCgroups`, for a directory. The machine's own root group has no type, and no limits. */
export function groupTypeError(dir: string): string | undefined {
  if (!existsSync(join(dir, "cgroup.type"))) return undefined;
  const type = typeOf(dir);
  const reason = whyNoPodCgroups({
    type,
    hasThreadedChild:
      type === "domain threaded" && childGroups(dir).some((child) => typeOf(child) === "threaded"),
    // A threaded group refuses to list processes.
    hasForeignProcess: type !== "threaded" && groupWords(dir, "cgroup.procs").includes("0"),
    maxDepth: limitOf(dir, "cgroup.max.depth"),
    maxDescendants: limitOf(dir, "cgroup.max.descendants"),
  });
  return reason && `${dir} ${reason}`;
}
