// Settings of the container runtime that the kubelet has to follow.

import { struct } from "../../api/codec/go-types.ts";
import { decodeReply } from "../../api/codec/reply.ts";
import { CgroupDriver as CriDriver } from "../../rpc/gen/cri/runtime_pb.ts";
import type { CgroupDriver } from "../model/cgroup-names.ts";
import { type Cri, isUnimplemented } from "./client.ts";

/** The part of containerd's configuration in a verbose Status response that matters here. */
interface ContainerdConfig {
  enableSelinux?: boolean;
  containerd?: {
    snapshotter?: string;
    defaultRuntimeName?: string;
    runtimes?: Record<string, { options?: { SystemdCgroup?: boolean } }>;
  };
}

const runtimeConfig = struct("config.Runtime", {
  options: struct("options.Options", { SystemdCgroup: "bool" }),
});

const criConfig = struct("config.Config", {
  enableSelinux: "bool",
  containerd: struct("config.ContainerdConfig", {
    snapshotter: "string",
    defaultRuntimeName: "string",
    runtimes: { "*": runtimeConfig },
  }),
});

/** Returns containerd's configuration, or undefined if the runtime is not containerd. */
async function containerdConfig({
  runtime,
}: Pick<Cri, "runtime">): Promise<ContainerdConfig | undefined> {
  const { info } = await runtime.status({ verbose: true });
  const config = info.config?.startsWith("{")
    ? decodeReply<ContainerdConfig>(info.config, criConfig)
    : undefined;
  return config?.containerd ? config : undefined;
}

/**
 * The runtime's cgroup driver (KEP-4033). containerd before 2.0 lacks RuntimeConfig, but reports
 * its configuration.
 * @param fallback the value of --cgroup-driver, for runtimes that do neither
 */
export async function cgroupDriverOf(
  cri: Pick<Cri, "runtime">,
  fallback: CgroupDriver,
): Promise<CgroupDriver> {
  try {
    const { linux } = await cri.runtime.runtimeConfig({});
    if (linux) return linux.cgroupDriver === CriDriver.SYSTEMD ? "systemd" : "cgroupfs";
  } catch (error) {
    if (!isUnimplemented(error)) throw error;
  }
  const { defaultRuntimeName = "", runtimes } = (await containerdConfig(cri))?.containerd ?? {};
  const handler = runtimes?.[defaultRuntimeName];
  if (handler === undefined) return fallback;
  return handler.options?.SystemdCgroup ? "systemd" : "cgroupfs";
}

export const containerdSnapshotter = async (cri: Pick<Cri, "runtime">): Promise<string> =>
  (await containerdConfig(cri))?.containerd?.snapshotter ?? "overlayfs";

/** Whether the runtime gives containers SELinux labels on a machine that has SELinux. */
export async function runtimeSupportsSELinux(
  cri: Pick<Cri, "runtime">,
  runtimeName: string,
): Promise<boolean> {
  return runtimeName !== "kubun" && (await containerdConfig(cri))?.enableSelinux !== false;
}
