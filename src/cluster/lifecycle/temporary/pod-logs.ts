// Copies the containers' logs from the disks of a machine's nodes: whole, with their rotated parts,
// and without an API server.
import { createWriteStream, mkdirSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { openLog } from "../../../kubelet/cri/log-file.ts";
import { printedText } from "../../../kubelet/cri/log-lines.ts";
import type { ClusterFile } from "../../model/cluster-file.ts";
import type { DataDir } from "../../model/data-dir.ts";
import { type NodeHome, nodeHomes } from "../../model/node-layout.ts";
import { mountsOfNode, POD_LOGS_DIR } from "../../model/node-mounts.ts";

/** RESTARTS.log, and its rotated parts RESTARTS.log.TIME[.gz]. */
const LOG_FILE = /^(\d+)\.log(\.[\d-]+(\.gz)?)?$/;

/** One run of a container. */
interface Run {
  /** NAMESPACE_POD_CONTAINER. */
  container: string;
  /** Oldest first. */
  files: string[];
  /** When it last wrote, in milliseconds. */
  time: number;
}

/** Pods can write to these directories, so links are not followed. */
function namesIn(dir: string, kind: "isDirectory" | "isFile"): string[] {
  try {
    return readdirSync(dir, { withFileTypes: true }).flatMap((entry) =>
      entry[kind]() ? entry.name : [],
    );
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw error;
  }
}

function runsIn(dir: string, container: string): Run[] {
  const names = namesIn(dir, "isFile").filter((name) => LOG_FILE.test(name));
  return Array.from(Map.groupBy(names, (name) => Number.parseInt(name, 10)).values(), (parts) => {
    const rotated = parts.filter((name) => !name.endsWith(".log")).sort();
    const files = [...rotated, ...parts.filter((name) => name.endsWith(".log"))].map((name) =>
      join(dir, name),
    );
    return {
      container,
      files,
      time: statSync(files.at(-1)!, { throwIfNoEntry: false })?.mtimeMs ?? 0,
    };
  });
}

function runsOnNode(cluster: ClusterFile, home: NodeHome): Run[] {
  const mount = mountsOfNode(cluster, home.index).find(({ nodePath }) => nodePath === POD_LOGS_DIR);
  const root = mount?.hostPath ?? join(home.dir, "kubelet/logs");
  // A pod's directory is NAMESPACE_POD_UID.
  return namesIn(root, "isDirectory").flatMap((pod) =>
    namesIn(join(root, pod), "isDirectory").flatMap((name) =>
      runsIn(join(root, pod, name), `${pod.replace(/_[^_]*$/, "")}_${name}`),
    ),
  );
}

/** Yields the bytes of a log's parts. */
async function* bytesOf(files: readonly string[]): AsyncGenerator<Buffer> {
  for (const file of files) {
    const raw = (await openLog(file)).createReadStream();
    yield* file.endsWith(".gz") ? raw.compose(createGunzip()) : raw;
  }
}

const suffixOf = (age: number): string => (age === 0 ? "" : `.previous${age > 1 ? age : ""}`);

/**
 * Writes NAMESPACE_POD_CONTAINER.log, and .previous.log for the run before. Returns those names
 * without the suffix.
 * @param onError is called for a file that cannot be copied
 */
export async function copyPodLogs(
  dir: DataDir,
  cluster: ClusterFile,
  output: string,
  onError: (file: string, error: unknown) => void,
): Promise<Set<string>> {
  const runs = nodeHomes(dir, cluster).flatMap((home) => runsOnNode(cluster, home));
  const byContainer = Map.groupBy(
    runs.sort((a, b) => b.time - a.time),
    ({ container }) => container,
  );
  if (runs.length > 0) mkdirSync(output, { recursive: true });
  for (const [container, newestFirst] of byContainer)
    for (const [age, { files }] of newestFirst.entries()) {
      const name = `${container}${suffixOf(age)}.log`;
      await pipeline(printedText(bytesOf(files)), createWriteStream(join(output, name))).catch(
        (error: unknown) => onError(name, error),
      );
    }
  return new Set(byContainer.keys());
}
