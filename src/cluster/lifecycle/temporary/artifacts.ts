// What `kubun run --keep-on-failure` and `kind export logs` save of a cluster.

import { existsSync, mkdirSync, mkdtempSync, readdirSync, writeFileSync } from "node:fs";
import { cp } from "node:fs/promises";
import { join } from "node:path";
import { encodeYaml } from "../../../api/codec/yaml.ts";
import type * as coreV1 from "../../../api/gen/core/v1.ts";
import type * as metaV1 from "../../../api/gen/meta/v1.ts";
import { type KubeObject, parseApiVersion } from "../../../api/object.ts";
import { redactSecret } from "../../../api/rules/redact.ts";
import { HttpTransport } from "../../../client/http.ts";
import { defaultConfig } from "../../../client/kubeconfig.ts";
import { builtin, pods } from "../../../client/resources.ts";
import type { ApiTransport, Target } from "../../../client/transport.ts";
import { errorMessage } from "../../../platform/errors.ts";
import { formatColumns } from "../../../platform/text-table.ts";
import { withTimeout } from "../../../platform/time/wait.ts";
import { DataDir } from "../../model/data-dir.ts";
import { chownTree, makeDirectories, sudoUser } from "../../model/owner.ts";
import { copyPodLogs } from "./pod-logs.ts";
import type { StartedCluster } from "./protocol.ts";

/** Milliseconds. A cluster that has stopped responding may be why the command failed. */
const TIMEOUT = 60_000;

/** Records a failed step, so that the others still run. */
type ErrorRecorder = (what: string) => (error: unknown) => void;

async function listableResources(api: ApiTransport, recordError: ErrorRecorder): Promise<Target[]> {
  const { groups } = (await api.raw("/apis")) as metaV1.APIGroupList;
  const found: Target[] = [];
  for (const name of [
    "v1",
    ...groups.flatMap(({ preferredVersion }) => preferredVersion?.groupVersion ?? []),
  ]) {
    const list = (await api
      .raw(name === "v1" ? "/api/v1" : `/apis/${name}`)
      .catch(recordError(name))) as metaV1.APIResourceList | undefined;
    for (const { name: resource, verbs } of list?.resources ?? [])
      if (verbs.includes("watch") && resource !== "events")
        found.push({ ...parseApiVersion(name), resource });
  }
  return found;
}

/** CI systems publish artifacts, so a Secret keeps only its keys. */
function redacted(
  { group, resource }: Target,
  { metadata: { managedFields: _, ...metadata }, ...object }: KubeObject,
): object {
  const whole = { metadata, ...object };
  return group === "" && resource === "secrets"
    ? redactSecret(whole as coreV1.Secret, () => "REDACTED")
    : whole;
}

async function saveObjects(
  api: ApiTransport,
  dir: string,
  recordError: ErrorRecorder,
): Promise<void> {
  mkdirSync(dir, { recursive: true });
  for (const target of await listableResources(api, recordError)) {
    const name = target.group ? `${target.resource}.${target.group}` : target.resource;
    const list = await api.list(target).catch(recordError(name));
    if (!list?.items.length) continue;
    const type = { apiVersion: list.apiVersion, kind: list.kind?.replace(/List$/, "") };
    writeFileSync(
      join(dir, `${name}.yaml`),
      list.items.map((item) => encodeYaml({ ...type, ...redacted(target, item) })).join("---\n"),
    );
  }
}

async function saveEvents(api: ApiTransport, file: string): Promise<void> {
  const rows = (await api.list<coreV1.Event>(builtin("v1/Event"))).items.map((event) => {
    const { kind = "", name } = event.involvedObject;
    const time = event.series?.lastObservedTime ?? event.lastTimestamp ?? event.eventTime ?? "";
    return [
      time,
      event.metadata.namespace,
      event.type,
      event.reason,
      `${kind.toLowerCase()}/${name}`,
      event.message,
    ].map((cell) => cell ?? "");
  });
  const sorted = rows.toSorted(([a], [b]) => a!.localeCompare(b!));
  writeFileSync(
    file,
    `${formatColumns([["TIME", "NAMESPACE", "TYPE", "REASON", "OBJECT", "MESSAGE"], ...sorted])}\n`,
  );
}

/**
 * Saves the logs that are not on this machine's disk: those of system pods, and of other machines.
 */
async function fetchPodLogs(
  api: ApiTransport,
  dir: string,
  copied: ReadonlySet<string>,
  recordError: ErrorRecorder,
): Promise<void> {
  for (const { metadata, status } of (await api.list<coreV1.Pod>(pods)).items) {
    for (const { name, state, lastState } of [
      ...(status?.initContainerStatuses ?? []),
      ...(status?.containerStatuses ?? []),
    ]) {
      const container = `${metadata.namespace}_${metadata.name}_${name}`;
      if (copied.has(container)) continue;
      const runs = [...(state?.waiting ? [] : [false]), ...(lastState?.terminated ? [true] : [])];
      for (const previous of runs) {
        const file = `${container}${previous ? ".previous" : ""}.log`;
        const path = `/api/v1/namespaces/${metadata.namespace}/pods/${metadata.name}/log`;
        const log = await api
          .raw(`${path}?container=${name}&previous=${previous}`)
          .catch(recordError(file));
        if (typeof log !== "string") continue;
        mkdirSync(dir, { recursive: true });
        writeFileSync(join(dir, file), log);
      }
    }
  }
}

async function saveState(
  { dataDir, kubeconfig }: StartedCluster,
  dir: string,
  copied: ReadonlySet<string>,
  recordError: ErrorRecorder,
): Promise<void> {
  const api = new HttpTransport(await defaultConfig(kubeconfig));
  await saveEvents(api, join(dir, "events.txt")).catch(recordError("events"));
  await saveObjects(api, join(dir, "objects"), recordError).catch(recordError("objects"));
  if (existsSync(join(dataDir, "node")))
    await fetchPodLogs(api, join(dir, "pods"), copied, recordError).catch(recordError("pod logs"));
}

/** The entries that `writeArtifacts` creates. */
export const artifactNames: readonly string[] = [
  "errors.txt",
  "events.txt",
  "logs",
  "objects",
  "pods",
];

/**
 * Writes into an existing directory. What cannot be read from the cluster is listed in errors.txt.
 */
export async function writeArtifacts(
  cluster: StartedCluster,
  dir: string,
  isRunning: boolean,
): Promise<void> {
  const problems: string[] = [];
  const recordError: ErrorRecorder = (what) => (error) =>
    void problems.push(`${what}: ${errorMessage(error)}\n`);
  const dataDir = new DataDir(cluster.dataDir);
  const record = dataDir.read();
  const copying =
    record &&
    copyPodLogs(dataDir, record, join(dir, "pods"), (file, error) => recordError(file)(error));
  const copied =
    (await copying?.catch(recordError("pod logs on the nodes' disks"))) ?? new Set<string>();
  const timedOut = () => new Error(`no result after ${TIMEOUT / 1000} s`);
  if (isRunning)
    await withTimeout(saveState(cluster, dir, copied, recordError), TIMEOUT, timedOut).catch(
      recordError("API server"),
    );
  const logs = join(cluster.dataDir, "log");
  for (const name of readdirSync(logs))
    await cp(join(logs, name), join(dir, "logs", name), { recursive: true }).catch(
      recordError(name),
    );
  if (problems.length > 0) writeFileSync(join(dir, "errors.txt"), problems.join(""));
}

/**
 * Saves into a new directory below `parent`, so that nothing is overwritten.
 * @param causes the text of the first file. Undefined for a cluster that did not start, which has
 *   only logs
 */
export async function saveArtifacts(
  cluster: StartedCluster,
  parent: string,
  causes: string | undefined,
): Promise<void> {
  const isRunning = causes !== undefined;
  if (!existsSync(join(cluster.dataDir, "log"))) return;
  makeDirectories(parent, sudoUser());
  const dir = mkdtempSync(join(parent, `${new Date().toISOString().replace(/[-:]|\.\d+/g, "")}-`));
  if (isRunning) writeFileSync(join(dir, "causes.txt"), causes);
  await writeArtifacts(cluster, dir, isRunning);
  await chownTree(dir, sudoUser());
  process.stderr.write(
    `kubun: saved the cluster's ${isRunning ? "logs, events and objects" : "logs"} in ${dir}\n`,
  );
}
