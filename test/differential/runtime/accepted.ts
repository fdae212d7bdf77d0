// The differences from containerd's OCI spec that the test accepts.
import type { Difference } from "../findings.ts";
import type { Row } from "../row.ts";

const FOREIGN_CALLS = /^seccomp\.(riscv_|arm_|sync_file_range2|breakpoint|cacheflush|set_tls)/;

const setOf = (list: unknown): Set<string> => new Set(list as string[]);

export const accepted: readonly Row<(difference: Difference) => boolean>[] = [
  {
    accepts: [
      ({ path, ours, upstream }) =>
        path === "readonlyPaths" && setOf(ours).isSupersetOf(setOf(upstream)),
    ],
    difference: "Paths of /proc that affect the machine are read-only even if not asked for",
    reason: "A kubelet always asks, so only other CRI clients notice",
  },
  {
    accepts: [({ path, ours }) => path === "resources.swap" && ours === undefined],
    difference: "A memory limit alone does not limit swap",
    reason: "A kubelet sets the swap limit wherever the kernel has one",
  },
  {
    accepts: [({ path }) => FOREIGN_CALLS.test(path)],
    difference: "The seccomp profile also names the system calls of other architectures",
    reason: "libseccomp ignores them",
  },
  {
    accepts: [
      ({ path, ours, upstream }) =>
        path === "devices" &&
        [...setOf(ours).symmetricDifference(setOf(upstream))].every((device) =>
          device.startsWith("/dev/ptmx,"),
        ),
    ],
    difference: "A privileged container's devices lack /dev/ptmx",
    reason: "The OCI runtime replaces it with a link",
  },
  {
    accepts: [
      ({ path, ours, upstream }) =>
        path === "groups" && Bun.deepEquals(ours, [0, ...setOf(upstream)]),
    ],
    difference: "Without any user, and with the policy Strict, root's groups still have its own",
    reason: "A kubelet always names a user",
  },
  {
    difference: "A capability may have the prefix CAP_, and an unknown one is refused",
    reason: "containerd ignores both, so a container keeps a capability that its pod drops",
  },
  {
    difference: 'The image user "NAME:" has the group of its line in /etc/passwd',
    reason: "containerd gives it root's group",
  },
  {
    difference: "An image's variable without = does not unset PATH, HOSTNAME or TERM",
    reason: "The OCI image specification allows only NAME=VALUE",
  },
];
