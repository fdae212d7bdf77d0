// Changes an OCI spec for a machine on which the runtime cannot create cgroups. Pure.
import type { OciCapabilities, OciMount, OciSpec } from "./types.ts";

function withoutMknod(sets: OciCapabilities): OciCapabilities {
  const result = { ...sets };
  for (const [set, names] of Object.entries(sets) as [keyof OciCapabilities, string[]][])
    result[set] = names.filter((name) => name !== "CAP_MKNOD");
  return result;
}

/**
 * An empty directory, because the real hierarchy would show the cgroup of kubun itself. Its source
 * names the missing cgroup, by which `down` finds the containers of a rootless cluster.
 */
const placeholder = ({ destination }: OciMount, cgroupPath: string): OciMount => ({
  destination,
  type: "tmpfs",
  source: cgroupPath,
  options: ["nosuid", "noexec", "nodev", "ro", "mode=755"],
});

/** Removes the cgroup and the limits, and gives the container a cgroup namespace of its own. */
export function specWithoutCgroups(spec: OciSpec): OciSpec {
  const { cgroupsPath = "", resources, namespaces, ...linux } = spec.linux;
  const { capabilities } = spec.process;
  const { devices = [] } = resources;
  // Without device rules, a container could create the node of the machine's disk, and open it.
  const restrictsDevices = devices.some(({ allow }) => !allow);
  return {
    ...spec,
    process: {
      ...spec.process,
      capabilities: capabilities && restrictsDevices ? withoutMknod(capabilities) : capabilities,
    },
    mounts: spec.mounts.map((mount) =>
      mount.type === "cgroup" ? placeholder(mount, cgroupsPath) : mount,
    ),
    linux: {
      ...linux,
      // runc applies the device rules where that one hierarchy is writable, and ignores a failure.
      resources: { devices },
      namespaces: [...namespaces.filter(({ type }) => type !== "cgroup"), { type: "cgroup" }],
    },
  };
}
