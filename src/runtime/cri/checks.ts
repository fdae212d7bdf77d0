// Validates sandbox and container configs from any CRI client.
import {
  type ContainerConfig,
  type IDMapping,
  MountPropagation,
  NamespaceMode,
  type NamespaceOption,
  type PodSandboxConfig,
} from "../../rpc/gen/cri/runtime_pb.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { hostIdRangeOf } from "../sandbox/users.ts";

const invalidArgument = (text: string) => new RpcError(Code.InvalidArgument, text);

/** Requires a single ID mapping that starts at root and is the same for UIDs and GIDs. */
function checkUsers(options: NamespaceOption | undefined): void {
  const users = options?.usernsOptions;
  if (users === undefined || users.mode === NamespaceMode.NODE) return;
  if (users.mode !== NamespaceMode.POD)
    throw invalidArgument(`unsupported user namespace mode: ${NamespaceMode[users.mode]}`);
  const mappingText = ({ containerId, hostId, length }: IDMapping) =>
    [containerId, hostId, length].join();
  for (const [idKind, mappings] of Object.entries({ user: users.uids, group: users.gids })) {
    if (mappings.length !== 1)
      throw invalidArgument(
        `a user namespace requires exactly one mapping of ${idKind} IDs, got ${mappings.length}`,
      );
    if (mappings[0]!.containerId !== 0)
      throw invalidArgument(`the mapping of ${idKind} IDs must start at container ${idKind} 0`);
    if (mappings[0]!.length === 0) throw invalidArgument(`the mapping of ${idKind} IDs is empty`);
  }
  if (mappingText(users.uids[0]!) !== mappingText(users.gids[0]!))
    throw invalidArgument("users and groups must be mapped to the same IDs");
}

/** Throws RpcError InvalidArgument. */
export function checkSandbox(config: PodSandboxConfig): void {
  checkUsers(config.linux?.securityContext?.namespaceOptions);
  const parent = config.linux?.cgroupParent ?? "";
  if (parent.split("/").includes(".."))
    throw invalidArgument(`cgroup parent ${JSON.stringify(parent)} is outside its hierarchy`);
}

/**
 * Throws RpcError InvalidArgument if a container's config is invalid. `sandbox` is the sandbox
 * config of the same request.
 */
export function checkContainer(config: ContainerConfig, sandbox: PodSandboxConfig): void {
  const security = config.linux?.securityContext;
  if (security?.privileged && !sandbox.linux?.securityContext?.privileged)
    throw invalidArgument("no privileged container allowed in sandbox");
  if (
    security?.runAsGroup !== undefined &&
    security.runAsUser === undefined &&
    !security.runAsUsername
  )
    throw invalidArgument(`user group "${security.runAsGroup.value}" is specified without user`);
  checkUsers(security?.namespaceOptions);
  const [containerRange, sandboxRange] = [
    hostIdRangeOf(security?.namespaceOptions),
    hostIdRangeOf(sandbox.linux?.securityContext?.namespaceOptions),
  ];
  if (
    containerRange?.hostId !== sandboxRange?.hostId ||
    containerRange?.length !== sandboxRange?.length
  )
    throw invalidArgument("a container must use the user namespace of its sandbox");
  for (const mount of config.mounts) {
    if (!mount.recursiveReadOnly) continue;
    const path = JSON.stringify(mount.containerPath);
    if (!mount.readonly)
      throw invalidArgument(`mount ${path} can't be recursively read-only without being read-only`);
    if (mount.propagation !== MountPropagation.PROPAGATION_PRIVATE)
      throw invalidArgument(
        `mount ${path} can't be recursively read-only with propagation ${MountPropagation[mount.propagation]}`,
      );
  }
}

/** Makes a container use its sandbox's PID namespace, unless its mode is CONTAINER or TARGET. */
export function inheritSandboxPidMode(config: ContainerConfig, sandbox: PodSandboxConfig): void {
  const options = config.linux?.securityContext?.namespaceOptions;
  const usesHostPid = sandbox.linux?.securityContext?.namespaceOptions?.pid === NamespaceMode.NODE;
  if (options?.pid === NamespaceMode.NODE || options?.pid === NamespaceMode.POD)
    options.pid = usesHostPid ? NamespaceMode.NODE : NamespaceMode.POD;
}
