// The refusal of a node on a machine where no container can run, such as an unprivileged container.
import { UsageError } from "../../api/options/usage-error.ts";
import { procFile } from "../../platform/process-table.ts";
import { commandLine } from "../model/remedy.ts";
import { originalArgs } from "../model/typed-words.ts";
import { isRoot } from "../model/user.ts";
import { probeNamespaces } from "./probes.ts";

/** The command that does what the user has asked for, with a simulated node. */
export function simulatedCommand(typed: readonly string[] = originalArgs()): string {
  if (typed[0] === "run") {
    const command = typed.includes("--") ? typed.slice(typed.indexOf("--") + 1) : ["COMMAND"];
    return commandLine(["run", "--", ...command], false);
  }
  const flags = ["--name", "simulated", "--control-plane-only", "--simulated-nodes", "1"];
  return commandLine(["up", "--detach", ...flags], false);
}

export const namespacesRefusal = (error: string): string =>
  `cannot create a pod's namespaces, bridge and veth pair (${error}); a container needs --privileged, and gVisor cannot run a node`;

/** @param command from `simulatedCommand` */
export const noContainers = (reason: string, command: string): string =>
  `pods cannot run on this machine: ${reason}.\nSimulated nodes, which run no containers, work here:\n  ${command}`;

/** Throws UsageError if root cannot create a pod's namespaces. */
export async function checkNamespaces(): Promise<void> {
  const error = await probeNamespaces();
  if (error) throw new UsageError(noContainers(namespacesRefusal(error), simulatedCommand()));
}

const CAP_SYS_ADMIN = 21n;

export const NO_NEW_PRIVS =
  "this process has the flag no_new_privs, which sandboxes set, so neither sudo nor newuidmap can work";

/** Whether setuid programs and file capabilities have no effect for this process. */
export const hasNoNewPrivs = (): boolean =>
  /^NoNewPrivs:\s*1/m.test(procFile("self", "status") ?? "");

/** Why sudo would not give this user what a node needs, if so. */
export function whySudoIsUseless(): string | undefined {
  const bounding = /^CapBnd:\s*([0-9a-f]+)/m.exec(procFile("self", "status") ?? "")?.[1];
  if (bounding !== undefined && ((BigInt(`0x${bounding}`) >> CAP_SYS_ADMIN) & 1n) === 0n)
    return "even root lacks CAP_SYS_ADMIN, so it cannot create a pod's namespaces; a container needs --privileged";
  return !isRoot() && hasNoNewPrivs() ? NO_NEW_PRIVS : undefined;
}
