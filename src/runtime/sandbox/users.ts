// The users of a pod that has its own (KEP-127): ids of the machine that nobody else has.
import { existsSync } from "node:fs";
import { release } from "node:os";
import { readText } from "../../platform/files.ts";
import type { IdRange } from "../../platform/linux/user-namespace.ts";
import { NamespaceMode, type NamespaceOption } from "../../rpc/gen/cri/runtime_pb.ts";

/** Where a pod's ids begin on the machine; undefined for one that has the machine's. */
export function usersOf(options: NamespaceOption | undefined): IdRange | undefined {
  const users = options?.usernsOptions;
  return users?.mode === NamespaceMode.POD ? users.uids[0] : undefined;
}

/** The first kernel whose overlays take layers that are shown to other users. */
const overlaysSince = [5, 19] as const;

/** Whether the machine can give pods users of their own, as far as that can be told before a file system is asked. */
export function canHaveUsers(): boolean {
  const [major = 0, minor = 0] = release().split(".").map(Number);
  const isNew = major > overlaysSince[0] || (major === overlaysSince[0] && minor >= overlaysSince[1]);
  return isNew && existsSync("/proc/self/ns/user") && Number(readText("/proc/sys/user/max_user_namespaces") ?? 1) > 0;
}
