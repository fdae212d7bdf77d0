// The configuration of a private containerd, confined to its own directories.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { which } from "../../platform/runtime/which.ts";
import type { InstalledPluginsOptions } from "../cni/installed-plugins.ts";
import { defaultConfigDirs } from "../images/registry-hosts.ts";
import type { CniShimOptions } from "./programs.ts";

export interface ContainerdPaths {
  /** The directory for images and snapshots, which survives a reboot. */
  root: string;
  /** The directory for sockets, namespaces and bundles. */
  state: string;
  /** The path of containerd's socket, at most 107 bytes long. */
  socket: string;
}

export interface ContainerdOptions extends ContainerdPaths {
  cniConfDir: string;
  cniBinDirs: readonly string[];
  /** Where to look for hosts.toml files, if not in containerd's usual directories. */
  registryConfigDirs?: readonly string[];
  /** Plugins that run in this process. */
  inProcessPlugins?: CniShimOptions | undefined;
  /**
   * Plugins that pods install. Their `searchDir` must be the directory that has the executables for
   * `inProcessPlugins`.
   */
  installedPlugins?: InstalledPluginsOptions;
}

/**
 * The longest root path, in bytes, that leaves enough of the 4096 bytes of mount options for the
 * layers.
 */
const MAX_ROOT_LENGTH = 512;

/** Where `netns_mounts_under_state_dir` puts the network namespaces. */
export const netnsDir = ({ state }: Pick<ContainerdPaths, "state">): string =>
  join(state, "io.containerd.grpc.v1.cri/netns");

export const PAUSE_IMAGE = "kubun.dev/pause:1";

const quoted = (text: string) => JSON.stringify(text);

/**
 * Returns the root path to configure. containerd puts paths into mount options unescaped and within
 * one page, so an unsuitable root is replaced by a link. Each start recreates the link, which a
 * reboot may remove.
 */
export const rootFor = ({ root, state }: Pick<ContainerdPaths, "root" | "state">): string =>
  /[\\,:]/.test(root) || Buffer.byteLength(root) > MAX_ROOT_LENGTH ? join(state, "root") : root;

/** These plugins would write outside the private directories or wait for missing services. */
const disabled = [
  "io.containerd.internal.v1.opt",
  "io.containerd.internal.v1.restart",
  "io.containerd.monitor.container.v1.restart",
  "io.containerd.nri.v1.nri",
  "io.containerd.snapshotter.v1.aufs",
  "io.containerd.snapshotter.v1.btrfs",
  "io.containerd.snapshotter.v1.devmapper",
  "io.containerd.snapshotter.v1.zfs",
  "io.containerd.tracing.processor.v1.otlp",
  "io.containerd.internal.v1.tracing",
];

const CRI = '[plugins."io.containerd.grpc.v1.cri"';

/** The OCI runtime that containerd runs. RHEL 10 has no runc. */
export const ociRuntimeName = (): string => (!which("runc") && which("crun") ? "crun" : "runc");

/**
 * config.toml in version 2, which containerd 1.6 and 1.7 read as it is and 2.x migrates at each
 * start.
 */
export function containerdConfig(o: ContainerdOptions): string {
  const runtime = (name: string) => `${CRI}.containerd.runtimes.${name}]
  runtime_type = "io.containerd.runc.v2"
${CRI}.containerd.runtimes.${name}.options]
  Root = ${quoted(join(o.state, "runc"))}
  SystemdCgroup = false
  BinaryName = ${quoted(ociRuntimeName())}
`;
  const binDir = o.cniBinDirs.find((dir) => existsSync(dir)) ?? o.cniBinDirs[0] ?? "/opt/cni/bin";
  return `version = 2
root = ${quoted(rootFor(o))}
state = ${quoted(o.state)}
oom_score = 0
disabled_plugins = ${JSON.stringify(disabled)}

[grpc]
  address = ${quoted(o.socket)}

${CRI}]
  sandbox_image = ${quoted(PAUSE_IMAGE)}
  # Lowering the score needs CAP_SYS_RESOURCE, which root in a sandbox often lacks.
  restrict_oom_score_adj = true
  netns_mounts_under_state_dir = true
  # From 1.7 on.
  enable_cdi = true
  # The defaults from 2.0 on.
  enable_unprivileged_ports = true
  enable_unprivileged_icmp = true
  stream_server_address = "127.0.0.1"
  stream_server_port = "0"
${CRI}.cni]
  bin_dir = ${quoted(binDir)}
  conf_dir = ${quoted(o.cniConfDir)}
${CRI}.registry]
  # The default from 2.0 on.
  config_path = ${quoted((o.registryConfigDirs ?? defaultConfigDirs).join(":"))}
${CRI}.containerd]
  default_runtime_name = "runc"
  snapshotter = "overlayfs"
${runtime("runc")}${runtime("bun")}[plugins."io.containerd.cri.v1.images"]
  # From 2.1 on, pulls otherwise use the transfer service, which takes config_path for one directory.
  use_local_image_pull = true
`;
}
