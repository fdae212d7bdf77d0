// Selects a node's container runtime, and starts and removes it.

import { join } from "node:path";
import type { InProcessCniPlugins } from "../../network/cni.ts";
import type { Component } from "../../platform/component.ts";
import type { AttachmentSource } from "../../runtime/cni/attachments.ts";
import type { HostPortDriver } from "../../runtime/cni/hostport.ts";
import { netnsDir as containerdNetnsDir, ociRuntimeName } from "../../runtime/containerd/config.ts";
import { cniShimDir } from "../../runtime/containerd/programs.ts";
import type { SharingOptions } from "../../runtime/images/sharing.ts";
import { netnsDir as embeddedNetnsDir } from "../../runtime/model/layout.ts";
import { checkPrograms } from "../../runtime/oci/check-programs.ts";
import { runtimeOptions } from "../../runtime/settings.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { cniConfDirOf, type NodeHome } from "../model/node-layout.ts";
import type { RuntimeKind } from "../model/spec.ts";
import { forwardCniCall, installedPlugins, kubeletPaths } from "./paths.ts";

/** Where distributions put containerd's socket. */
export const CONTAINERD_SOCKET = "/run/containerd/containerd.sock";

export interface NodeRuntime {
  kind: RuntimeKind;
  /** Path of the CRI socket. */
  endpoint: string;
  /** The runtime's component, if it runs in this process. */
  component?: Component;
  /** Where the runtime pins pods' network namespaces. Undefined for an external runtime. */
  netnsDir?: string;
  /** The CNI attachments, for a runtime that does not repair them itself. */
  attachments?: AttachmentSource;
  /** Deletes the layers that are kept only for later clusters. */
  clearLayerCache?: () => Promise<void>;
  /** Resolves with why a program that starts containers does not run. */
  checkPrograms?: () => Promise<string | undefined>;
}

/**
 * The CNI plugin search path. The directory for built-in and pod-installed plugins comes before the
 * system's directories.
 */
export const containerdPlugins = ({ runDir }: Pick<NodeHome, "runDir">) => {
  const dir = join(runDir, "cni");
  return { dir, cniBinDirs: [cniShimDir(dir), ...runtimeOptions.cniBinDirs.fallback] };
};

export const containerdPaths = (spec: Pick<NodeHome, "runtimeDir" | "runDir">) => ({
  root: join(spec.runtimeDir, "containerd"),
  state: join(spec.runDir, "containerd"),
  socket: join(spec.runDir, "containerd.sock"),
});

/** The directories of a node's embedded runtime. */
export const embeddedPaths = (spec: Pick<NodeHome, "runtimeDir" | "runDir">) => ({
  root: join(spec.runtimeDir, "runtime"),
  runDir: join(spec.runDir, "cri"),
  socketPath: join(spec.runDir, "cri.sock"),
});

/** The CRI socket of a runtime that kubun starts. */
export const runtimeSocket = (
  cluster: Pick<ClusterFile, "runtime">,
  home: Pick<NodeHome, "runtimeDir" | "runDir">,
): string =>
  cluster.runtime === "containerd" ? containerdPaths(home).socket : embeddedPaths(home).socketPath;

/** The node settings that its runtime needs. */
export type RuntimeSpec = NodeHome & {
  clusterId: string;
  runtime: RuntimeKind;
  externalEndpoint: string;
  sharing: SharingOptions;
  /** See `EmbeddedRuntimeOptions`. */
  repairsNetwork?: boolean;
  hostPorts?: HostPortDriver;
};

async function stopSandbox(endpoint: string, podSandboxId: string): Promise<void> {
  const cri = await (await import("../../kubelet/cri/client.ts")).dial(endpoint);
  await cri.runtime
    .stopPodSandbox({ podSandboxId }, { timeout: 30_000 })
    .finally(() => cri.close());
}

/**
 * @param cniPrograms built-in CNI plugins, which run in this process. Not used with an external
 *   runtime
 * @param onContainerExit is called for container exits that a runtime reports outside the CRI
 */
export async function makeRuntime(
  spec: RuntimeSpec,
  cniPrograms: InProcessCniPlugins | undefined,
  onContainerExit: (containerId: string) => void = () => {},
): Promise<NodeRuntime> {
  const { dir, cniBinDirs } = containerdPlugins(spec);
  const cni = (netnsDir: string, builtIn: InProcessCniPlugins = new Map()) => ({
    cniConfDir: cniConfDirOf(spec),
    cniBinDirs,
    installedPlugins: installedPlugins(spec, cniShimDir(dir), netnsDir, builtIn),
  });
  if (spec.runtime === "external")
    return { kind: "external", endpoint: spec.externalEndpoint || CONTAINERD_SOCKET };
  if (spec.runtime === "containerd") {
    const { Containerd } = await import("../../runtime/containerd/mod.ts");
    const paths = containerdPaths(spec);
    const netnsDir = containerdNetnsDir(paths);
    const { AttachmentFile, hostPortPlugin, hostPortProgram } = await import(
      "../../runtime/cni/hostport-plugin.ts"
    );
    const attachments = new AttachmentFile(join(spec.runDir, "attachments.json"));
    const programs = new Map([
      ...(cniPrograms ?? []),
      [hostPortPlugin.type, hostPortProgram(spec.clusterId, attachments, spec.hostPorts)],
    ]);
    const inProcessPlugins = {
      dir,
      executable: join(spec.runtimeDir, "cni-shim"),
      programs,
      command: forwardCniCall,
    };
    return {
      kind: "containerd",
      endpoint: paths.socket,
      netnsDir,
      component: new Containerd(
        { ...paths, ...cni(netnsDir, programs), inProcessPlugins },
        onContainerExit,
      ),
      checkPrograms: () => checkPrograms([ociRuntimeName()]),
      attachments: {
        attachments: () => attachments.all,
        markDisconnected: (id) => stopSandbox(paths.socket, id),
      },
    };
  }
  const { EmbeddedRuntime } = await import("../../runtime/mod.ts");
  const paths = embeddedPaths(spec);
  const netnsDir = embeddedNetnsDir(paths);
  const nodePaths = kubeletPaths(spec, netnsDir).paths;
  const component = new EmbeddedRuntime({
    repairsNetwork: spec.repairsNetwork,
    hostPorts: spec.hostPorts,
    ...paths,
    ...cni(netnsDir, cniPrograms),
    cniPrograms,
    sharing: spec.sharing,
    clusterId: spec.clusterId,
    cgroupParent: spec.cgroupRoot,
    hostPathOf: (path) => nodePaths.toPerNodePath(path),
  });
  return {
    kind: "embedded",
    endpoint: paths.socketPath,
    netnsDir,
    component,
    checkPrograms: () => checkPrograms(component.programs),
    clearLayerCache: () => component.clearLayerCache(),
  };
}
