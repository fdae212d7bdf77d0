// Keeps the cluster's resolv.conf mounted. When a program replaces the machine's file by a rename,
// as DHCP and VPN clients do, the kernel detaches the mounts over it in all other mount namespaces.
import { writeFileSync } from "node:fs";
import { basename, dirname } from "node:path";
import { readText } from "../../../platform/files.ts";
import { bindMount } from "../../../platform/linux/mount.ts";
import { logger } from "../../../platform/log.ts";
import { realPath } from "../../../platform/real-path.ts";
import { watchDirectory } from "../../../platform/watch-directory.ts";
import { OWN_RESOLV_CONF } from "./machine-paths.ts";
import { resolvConfOf } from "./uplink.ts";

const RESOLV_CONF = "/etc/resolv.conf";

const log = logger("kubun");

function mountAgain(): void {
  const text = readText(RESOLV_CONF);
  if (text === undefined || text === resolvConfOf(text)) return;
  try {
    writeFileSync(OWN_RESOLV_CONF, resolvConfOf(text), { mode: 0o644 });
    bindMount(OWN_RESOLV_CONF, RESOLV_CONF);
  } catch (err) {
    log.warn("Failed to mount the cluster's resolv.conf; will retry at its next change", { err });
  }
}

/** Logs a failure, as when the user has no inotify instance left. */
export function keepResolvConf(): Disposable | undefined {
  mountAgain();
  try {
    const file = realPath(RESOLV_CONF);
    const watcher = watchDirectory(
      dirname(file),
      (name) => name === basename(file) && mountAgain(),
    );
    return { [Symbol.dispose]: () => watcher.close() };
  } catch (err) {
    log.warn("Failed to watch resolv.conf; DNS may fail if a program replaces it", { err });
    return undefined;
  }
}
