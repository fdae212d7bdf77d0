// Exposes in-process CNI plugins to containerd through small executables that forward each call
// over a socket.

import { constants, existsSync, mkdirSync, readdirSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import type { InProcessCniPlugins } from "../../network/cni.ts";
import { writeAtomic } from "../../platform/files.ts";
import { checkAccess } from "../../platform/runtime/access.ts";
import type { HttpServer } from "../../platform/runtime/serve-http.ts";
import { shellQuote } from "../../platform/shell-word.ts";
import { type ForwardingCommand, forwardingScript, serveCniCalls } from "../cni/forwarding.ts";
import { builtInBridge } from "../cni/provided-plugins.ts";

export interface CniShimOptions {
  /** A private directory whose path is short enough for a Unix socket. */
  dir: string;
  /**
   * Where to write the executable. `dir` is only the last resort, because /run is often mounted
   * noexec.
   */
  executable: string;
  programs: InProcessCniPlugins;
  command: ForwardingCommand;
}

const socketIn = (dir: string) => join(dir, "socket");

/** containerd's CNI plugin directory. */
export const cniShimDir = (dir: string): string => join(dir, "bin");

function mayExecute(path: string): boolean {
  try {
    checkAccess(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

/** Writes the script to the first of the paths where it may run, and returns that path. */
function writeExecutable(paths: readonly string[], script: string): string {
  for (const path of paths) {
    mkdirSync(dirname(path), { recursive: true });
    writeAtomic(path, script, 0o700);
    if (mayExecute(path)) return path;
  }
  throw new Error(
    `containerd cannot run the CNI plugin ${paths[0]}, whose file system is mounted noexec: choose another --data-dir`,
  );
}

/**
 * The machine's bridge plugin gives its end of each veth a link-local address, for which Chromium
 * aborts its requests. So the in-process one adds pods. The machine's gets the configurations that
 * it does not support, and the other commands, which must also work while the cluster is down.
 */
const bridgeScript = (forward: readonly string[], machinePlugin: string): string => `#!/bin/sh
config=$(cat)
if [ "$CNI_COMMAND" = ADD ] && result=$(printf %s "$config" | ${forward.map(shellQuote).join(" ")}); then
  printf '%s\\n' "$result"
else
  printf %s "$config" | ${shellQuote(machinePlugin)}
fi
`;

/**
 * Writes the forwarding executable and links to the plugins in `binDirs`, and serves the calls
 * until the server is stopped.
 */
export function serveCniShims(
  { dir, executable, programs, command }: CniShimOptions,
  binDirs: readonly string[],
): HttpServer {
  const [bin, unix] = [cniShimDir(dir), socketIn(dir)];
  rmSync(dir, { recursive: true, force: true });
  mkdirSync(bin, { recursive: true, mode: 0o700 });
  const script = forwardingScript(command, unix);
  const shim = writeExecutable([executable, join(dir, "shim")], script);
  for (const name of programs.keys()) symlinkSync(shim, join(bin, name));
  const machineDirs = binDirs.filter((d) => d !== bin && existsSync(d));
  const bridge = machineDirs.map((d) => join(d, "bridge")).find((path) => existsSync(path));
  if (bridge !== undefined) {
    const wrapper = writeExecutable([`${shim}-bridge`], bridgeScript(command(unix), bridge));
    symlinkSync(wrapper, join(bin, "bridge"));
  }
  for (const from of machineDirs)
    for (const name of readdirSync(from))
      if (!existsSync(join(bin, name))) symlinkSync(join(from, name), join(bin, name));
  return serveCniCalls(unix, new Map([...programs, ["bridge", builtInBridge]]));
}
