// The remedies for unhealthy components whose cause is known.
import { statfsSync } from "node:fs";
import { UsageError } from "../../api/options/usage-error.ts";
import { shellQuote } from "../../platform/shell-word.ts";
import { remedy } from "../model/remedy.ts";
import type { EtcdSettings } from "../model/spec.ts";
import type { ComponentStatus } from "../processes/status-socket.ts";

/** Shell commands. Only a defragmentation shrinks the file, whose size counts against the quota. */
function reclaimCommands({ servers, caFile, certFile, keyFile }: EtcdSettings): string {
  const given = { endpoints: servers.join(), cacert: caFile, cert: certFile, key: keyFile };
  const flags = Object.entries(given).flatMap(([name, value]) =>
    value ? [`--${name}=${shellQuote(value)}`] : [],
  );
  return [
    `e() { etcdctl ${flags.join(" ")} --command-timeout=5m "$@"; }`,
    `e compact --physical $(e get / -w fields | awk '/"Revision"/ { print $3 }')`,
    "e defrag --cluster",
    "e alarm disarm",
  ].join("; ");
}

const quotaRemedy = (etcd: EtcdSettings | undefined): string =>
  etcd
    ? `raise etcd's --quota-backend-bytes if the objects themselves fill it, and run: ${reclaimCommands(etcd)}`
    : `raise the quota with ${remedy("up --detach --etcd-quota SIZE")}`;

/** @param etcd undefined for the built-in etcd */
export function repairOf(
  { name, message, cause }: Pick<ComponentStatus, "name" | "message" | "cause">,
  etcd: EtcdSettings | undefined,
): string | undefined {
  if (name === "control-plane" && cause === "StartFailed")
    return "fix that cause; the replica then starts by itself within 30 s, and a majority serves without it";
  if (cause === "ObjectsLost")
    return "export the objects with kubectl before you stop the cluster, since the API server's cache may hold the last copy; then restore etcd's data, or create a cluster from a backup with 'kubun restore FILE --name NEW'";
  // The name of etcd's own alarm.
  if (name !== "etcd" || !message.includes("NOSPACE")) return undefined;
  return etcd
    ? quotaRemedy(etcd)
    : `${quotaRemedy(etcd)}, or delete objects until a tenth of it is free (pods, namespaces and objects with finalizers cannot be deleted until then)`;
}

/** Bytes. With less free space, the built-in etcd may be unable to allocate a WAL segment. */
const MIN_FREE_SPACE = 64 * 2 ** 20;

function freeSpace(path: string): number {
  const { bavail, bsize } = statfsSync(path);
  return bavail * bsize;
}

/** The same start would fail again, and the message names the one that works. */
export class FullEtcdError extends UsageError {}

/**
 * Explains a start that failed at etcd's quota. Returns undefined for other errors, including a
 * full disk, which the built-in etcd reports in the same words.
 * @param etcd undefined for the built-in etcd
 */
export function explainFullEtcd(
  { message }: Error,
  dataDir: string,
  etcd: EtcdSettings | undefined,
  freeBytes = freeSpace,
): FullEtcdError | undefined {
  if (!message.includes("database space exceeded")) return undefined;
  if (!etcd && freeBytes(dataDir) < MIN_FREE_SPACE) return undefined;
  return new FullEtcdError(`etcd has reached its quota (${message}): ${quotaRemedy(etcd)}`);
}
