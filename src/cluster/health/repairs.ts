// The remedies for unhealthy components whose cause is known.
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

/** @param etcd undefined for the built-in etcd */
export function repairOf(
  { name, message }: Pick<ComponentStatus, "name" | "message">,
  etcd: EtcdSettings | undefined,
): string | undefined {
  if (name === "control-plane" && message.startsWith("could not start"))
    return "fix that cause; the replica then starts by itself within 30 s, and a majority serves without it";
  if (name !== "etcd" || !message.includes("NOSPACE")) return undefined;
  return etcd
    ? `raise etcd's --quota-backend-bytes if the objects themselves fill it, and run: ${reclaimCommands(etcd)}`
    : `delete objects until a tenth of the quota is free, or raise it with ${remedy("up --detach --etcd-quota SIZE")}`;
}
