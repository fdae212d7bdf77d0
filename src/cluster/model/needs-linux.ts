// Rejects Linux-only commands on macOS, where only the control plane runs.

import { UsageError } from "../../api/options/usage-error.ts";
import { isLinux } from "../../platform/system.ts";

/**
 * The commands that work with containers, kernel networking or init systems, by their first words.
 */
const linuxOnly =
  /^(join|leave|install|uninstall|hosts|image|node|addon|balancer|control-plane|kubelet|cri|proxy|flannel|dns|calico (?!crds|kube-controllers))\b/;

export const NEEDS_LINUX_HINT =
  "Run kubun in a Linux virtual machine or a privileged container (docs/install.md#on-macos-and-windows), or simulate nodes here, without sudo: 'kubun up --name NAME --control-plane-only --simulated-nodes 1'";

/**
 * Throws UsageError unless the OS is Linux. @param what the feature that needs Linux, such as "a
 * node"
 */
export function checkLinux(what: string): void {
  if (!isLinux) throw new UsageError(`${what} needs Linux. ${NEEDS_LINUX_HINT}`);
}

/** Throws UsageError for a command that cannot run on this system. */
export function checkCommandSupportsOs(command: string): void {
  if (linuxOnly.test(command)) checkLinux(`'${command}'`);
}
