// Scripts call kind without sudo, so `kubun kind` invokes sudo itself when a cluster needs root.
import { UsageError } from "../../api/options/usage-error.ts";
import {
  hasNoNewPrivs,
  NO_NEW_PRIVS,
  noContainers,
  simulatedCommand,
  whySudoIsUseless,
} from "../../cluster/doctor/no-containers.ts";
import {
  gatherRootlessFacts,
  rootlessProblems,
  rootlessWarnings,
} from "../../cluster/doctor/rootless.ts";
import { renderTable } from "../../cluster/doctor/rules.ts";
import { isIPv6Only } from "../../cluster/model/dual-stack.ts";
import type { SpecValues } from "../../cluster/model/spec.ts";
import { specFromValues } from "../../cluster/model/spec-values.ts";
import { isRoot } from "../../cluster/model/user.ts";
import { readText } from "../../platform/files.ts";
import { run } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";

/**
 * Why this user does not run the cluster without root, as lines. Empty if it does. Where only root
 * gets resource limits, sudo is preferred if it works.
 */
export async function whyNotRootless(values: SpecValues): Promise<string> {
  if (isRoot()) return "";
  const lowestPort = Number(readText("/proc/sys/net/ipv4/ip_unprivileged_port_start") ?? 1024);
  const privileged = values.portMappings?.find(({ hostPort }) => hostPort && hostPort < lowestPort);
  if (privileged) return `Only root can listen on port ${privileged.hostPort}.\n`;
  if ((values.controlPlanes ?? 1) > 1) return "Several control plane nodes need root.\n";
  if (isIPv6Only(specFromValues(values))) return "An IPv6-only cluster needs root.\n";
  const facts = gatherRootlessFacts();
  const problems = rootlessProblems(facts);
  if (problems.length > 0) {
    const reason = whySudoIsUseless();
    if (reason) throw new UsageError(noContainers(reason, simulatedCommand()));
    return `To run nodes without root, this machine needs:\n${renderTable(problems)}`;
  }
  const warnings = rootlessWarnings(facts);
  return warnings.length > 0 && (await canSudo()) ? renderTable(warnings) : "";
}

export const canSudo = async (): Promise<boolean> =>
  which("sudo") !== undefined && (await run(["sudo", "-n", "true"])).code === 0;

/** Throws a UsageError with the reason unless sudo works without a password. */
export async function checkSudo(reason: string): Promise<void> {
  if (!isRoot() && hasNoNewPrivs())
    throw new UsageError(`this needs root, and ${NO_NEW_PRIVS}.\n${reason}`.trim());
  if (!which("sudo"))
    throw new UsageError(
      `this needs root, and sudo is not installed: run the command as root.\n${reason}`.trim(),
    );
  if (!(await canSudo()))
    throw new UsageError(
      `this needs root, and sudo does not work without a password: run 'sudo -v' first.\n${reason}`.trim(),
    );
}
