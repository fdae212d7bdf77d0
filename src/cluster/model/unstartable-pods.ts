// The simulated pods of a test cluster that a kubelet would not have started. They are kept in a
// log, because `kubun run` names them when its command ends, and by then the pods and their Events
// are often deleted.
import { appendFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import { logger } from "../../platform/log.ts";

/** A line of the log. A later line for the same UID replaces it. */
interface Entry {
  uid: string;
  /** "namespace/name" */
  pod: string;
  /** Absent once the pod could start. */
  error?: string | undefined;
}

const fileIn = (dataDir: string): string => join(dataDir, "log/unstartable-pods.jsonl");

/** Returns a function that records the result of checking a pod, if it has changed. */
export function recordUnstartablePods(
  dataDir: string,
): (pod: core.Pod, error: string | undefined) => void {
  const file = fileIn(dataDir);
  const errors = new Map<string, string>();
  return ({ metadata: { uid = "", namespace, name } }, error) => {
    if (errors.get(uid) === error) return;
    if (error === undefined) errors.delete(uid);
    else errors.set(uid, error);
    const entry: Entry = { uid, pod: `${namespace}/${name}`, error };
    try {
      mkdirSync(dirname(file), { recursive: true });
      appendFileSync(file, `${JSON.stringify(entry)}\n`);
    } catch (cause) {
      logger("simulation").error("Failed to record a pod that a kubelet would not start", cause);
    }
  };
}

/** Returns "namespace/name: error" for each pod, without duplicates. */
export function readUnstartablePods(dataDir: string): string[] {
  const file = fileIn(dataDir);
  if (!existsSync(file)) return [];
  // The text after the last line break is still being written.
  const lines = readFileSync(file, "utf8").split("\n").slice(0, -1);
  const latest = new Map(
    lines.map((line) => JSON.parse(line) as Entry).map((entry) => [entry.uid, entry]),
  );
  return [
    ...new Set(
      [...latest.values()].flatMap(({ pod, error }) =>
        error === undefined ? [] : [`${pod}: ${error}`],
      ),
    ),
  ];
}
