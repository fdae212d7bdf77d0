// CNI plugins that pods install into the node's /opt/cni/bin. They read their kubeconfig from
// /etc/cni/net.d and pass the pod's network namespace to their agent by its path, so they run in a
// mount namespace that has the node's directories at the standard paths.
import {
  chmodSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { writeAtomic } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import type { HttpServer } from "../../platform/runtime/serve-http.ts";
import { shellQuote } from "../../platform/shell-word.ts";
import { type DirectoryWatcher, watchDirectory } from "../../platform/watch-directory.ts";
import { isProvided, type ProvidedPluginsOptions, providePlugins } from "./provided-plugins.ts";

export interface InstalledPluginsOptions extends ProvidedPluginsOptions {
  /** The directories to mount for a plugin. */
  mounts(): readonly { wellKnownPath: string; perNodePath: string }[];
}

const log = logger("cri-runtime");

function launcherScript({ netnsDir, mounts }: InstalledPluginsOptions, plugins: string): string {
  const binds = mounts().map(
    ({ wellKnownPath, perNodePath }) =>
      `mount --rbind ${shellQuote(perNodePath)} ${shellQuote(wellKnownPath)}`,
  );
  return `#!/bin/sh
set -e
[ "$1" = --unshared ] || exec unshare --mount --propagation slave "$0" --unshared
${binds.join("\n")}
case $CNI_NETNS in ${shellQuote(netnsDir)}/*) export CNI_NETNS="/var/run/netns/\${CNI_NETNS##*/}" ;; esac
export CNI_PATH=${shellQuote(plugins)}:"$CNI_PATH"
exec ${shellQuote(plugins)}/"\${0##*/}"
`;
}

function replaceLink(target: string, path: string): void {
  const temporary = `${path}.new`;
  rmSync(temporary, { force: true });
  symlinkSync(target, temporary);
  renameSync(temporary, path);
}

/** Keeps a link to one launcher script in `searchDir` for each installed plugin. */
export class InstalledPlugins {
  readonly #options: InstalledPluginsOptions;
  /**
   * The launcher script's path. It is outside `searchDir`, which may be on a file system that is
   * mounted noexec.
   */
  readonly #launcher: string;
  /** The previous target of each link that now points to the launcher, by plugin name. */
  readonly #previousTargets = new Map<string, string | undefined>();
  #watcher: DirectoryWatcher | undefined;
  #server: HttpServer | undefined;

  constructor(options: InstalledPluginsOptions) {
    this.#options = options;
    this.#launcher = join(dirname(options.installDir), "run-plugin");
  }

  start(): void {
    const { installDir, searchDir } = this.#options;
    mkdirSync(installDir, { recursive: true, mode: 0o755 });
    mkdirSync(searchDir, { recursive: true, mode: 0o700 });
    for (const name of readdirSync(searchDir))
      if (this.#target(name) === this.#launcher) rmSync(join(searchDir, name));
    try {
      this.#server = providePlugins(this.#options);
    } catch (error) {
      // Only delegating plugins need them, so a full disk does not stop the node.
      log.warn("Failed to put the standard CNI plugins in /opt/cni/bin", { err: error });
    }
    try {
      this.#watcher = watchDirectory(installDir, () => this.#update());
    } catch (error) {
      log.warn("Failed to watch for CNI plugins; new ones are found when the node restarts", {
        path: installDir,
        err: error,
      });
    }
    this.#update();
  }

  stop(): void {
    this.#watcher?.close();
    void this.#server?.stop();
  }

  /** Returns the target of a link in `searchDir`, or undefined if the entry is not a link. */
  #target(name: string): string | undefined {
    const path = join(this.#options.searchDir, name);
    return lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink()
      ? readlinkSync(path)
      : undefined;
  }

  #update(): void {
    try {
      const { installDir } = this.#options;
      const entries = readdirSync(installDir);
      const names = new Set(entries.filter((name) => !isProvided(join(installDir, name))));
      if (names.size > 0 && this.#previousTargets.size === 0) this.#writeLauncher();
      for (const name of names) if (!this.#previousTargets.has(name)) this.#add(name);
      for (const name of this.#previousTargets.keys()) if (!names.has(name)) this.#remove(name);
    } catch (error) {
      log.error("Failed to register the CNI plugins that pods have installed", error, {
        path: this.#options.installDir,
      });
    }
  }

  #writeLauncher(): void {
    // Refer to `installDir` through a symlink: its path may contain a colon, which is the separator
    // in CNI_PATH.
    const plugins = join(dirname(this.#options.searchDir), "installed");
    replaceLink(this.#options.installDir, plugins);
    writeAtomic(this.#launcher, launcherScript(this.#options, plugins));
    chmodSync(this.#launcher, 0o700);
  }

  #add(name: string): void {
    const path = join(this.#options.searchDir, name);
    // The plugins of the cluster's own pod network take precedence.
    if (this.#options.builtIn.has(name)) return;
    this.#previousTargets.set(name, this.#target(name));
    replaceLink(this.#launcher, path);
  }

  #remove(name: string): void {
    const [path, before] = [join(this.#options.searchDir, name), this.#previousTargets.get(name)];
    this.#previousTargets.delete(name);
    if (before === undefined) rmSync(path, { force: true });
    else replaceLink(before, path);
  }
}
