// The device through which rootless and isolated nodes reach the network.
import { closeSync, openSync } from "node:fs";

/** Returns the error's code if the device cannot be opened. A cgroup may forbid what its mode allows. */
export function probeTun(): string | undefined {
  try {
    closeSync(openSync("/dev/net/tun", "r+"));
    return undefined;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code;
  }
}

export const tunProblem = (code: string): string =>
  `cannot open /dev/net/tun (${code}), which 'kubun kind', isolated nodes and rootless nodes need: ${code === "EACCES" ? "run 'sudo chmod 666 /dev/net/tun'" : "load the module tun, or start this container with --device /dev/net/tun"}`;
