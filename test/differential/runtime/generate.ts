// Generates images, sandboxes and containers as a kubelet describes them to its runtime.
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import {
  MountPropagation,
  NamespaceMode,
  SecurityProfile_ProfileType as Profile,
  SupplementalGroupsPolicy,
} from "../../../src/rpc/gen/cri/runtime_pb.ts";
import type { ProcessDefaults } from "../../../src/runtime/images/oci.ts";
import type { ContainerInit, PodInit } from "../../../src/runtime/testing/pods.ts";

const oneOf = fc.constantFrom;
const some = <T>(...values: T[]): fc.Arbitrary<T[]> =>
  fc.shuffledSubarray(values, { maxLength: Math.min(values.length, 3) });
const rarely = oneOf(false, false, false, true);
const id = (...values: bigint[]) => oneOf(undefined, ...values.map((value) => ({ value })));

export const imageDefaults: fc.Arbitrary<ProcessDefaults> = fc.record({
  Entrypoint: oneOf(undefined, [], [""], ["sh"], ["sh", "-c"], ["", "x"]),
  Cmd: oneOf(undefined, [], ["env"], ["sleep", "1"]),
  Env: some("PATH=/bin", "A=image", "A=again", "B=", "C=x=y", "HOSTNAME=image", "TERM=vt", "A"),
  WorkingDir: oneOf(undefined, "/", "/tmp", "/missing/"),
  User: oneOf(undefined, "app", "1001", "77", "app:extra", "77:88", "app:5", "1001:app"),
  Volumes: oneOf(
    undefined,
    undefined,
    ...["/data", "/tmp/", "relative"].map((path) => ({ [path]: {} })),
  ),
});

export interface Case {
  pod: Partial<PodInit>;
  container: Partial<ContainerInit>;
}

const capabilities = some("ALL", "all", "NET_ADMIN", "net_raw", "CHOWN", "SYS_ADMIN", "SYS_PTRACE");
const rareCapabilities = some(
  ..."DAC_READ_SEARCH SYS_BOOT SYS_MODULE SYS_PACCT SYS_RAWIO SYS_TIME".split(" "),
  ..."SYS_TTY_CONFIG SYS_NICE SYSLOG BPF PERFMON SYS_CHROOT".split(" "),
);

const resources = fc.record({
  cpuShares: oneOf(0n, 2n, 1024n),
  cpuPeriod: oneOf(0n, 100_000n),
  cpuQuota: oneOf(0n, -1n, 50_000n),
  cpusetCpus: oneOf("", "0"),
  memoryLimitInBytes: oneOf(0n, 64n << 20n),
  memorySwapLimitInBytes: oneOf(0n, 0n, 128n << 20n),
  oomScoreAdj: oneOf(-997n, 500n, 1000n),
});

/** @param dir a shared mount for the sources of volumes */
function mounts(dir: string, images: readonly string[]): fc.Arbitrary<ContainerInit["mounts"]> {
  mkdirSync(join(dir, "directory"));
  writeFileSync(join(dir, "file"), "");
  const containerPath = oneOf(
    ..."/data /data/ /data/below /a/b/c /etc /etc/hosts /dev /dev/shm /sys /sys/fs/cgroup".split(
      " ",
    ),
  );
  const ofHost = fc.record({
    containerPath,
    hostPath: oneOf("directory", "file", "missing").map((name) => join(dir, name)),
    readonly: fc.boolean(),
    propagation: oneOf(
      MountPropagation.PROPAGATION_PRIVATE,
      MountPropagation.PROPAGATION_HOST_TO_CONTAINER,
      MountPropagation.PROPAGATION_BIDIRECTIONAL,
    ),
  });
  const ofImage = fc.record({
    containerPath,
    image: oneOf(...images).map((image) => ({ image })),
    imageSubPath: oneOf("", "bin"),
    readonly: fc.constant(true),
  });
  return fc.uniqueArray(fc.oneof(ofHost, ofHost, ofImage), {
    maxLength: 3,
    selector: (mount) => mount.containerPath,
  });
}

export function cases(dir: string, images: readonly string[]): fc.Arbitrary<Case> {
  const podOrNode = oneOf(NamespaceMode.POD, NamespaceMode.POD, NamespaceMode.NODE);
  const security = fc.record({
    privileged: rarely,
    capabilities: fc.record({
      addCapabilities: fc.oneof(capabilities, rareCapabilities),
      dropCapabilities: fc.oneof(capabilities, rareCapabilities),
    }),
    namespaceOptions: fc.record({
      network: podOrNode,
      ipc: podOrNode,
      pid: oneOf(NamespaceMode.CONTAINER, NamespaceMode.POD, NamespaceMode.NODE),
    }),
    runAsUser: id(0n, 77n, 1001n),
    runAsGroup: id(0n, 3000n),
    supplementalGroups: some(0n, 9n, 1003n, 2000n),
    supplementalGroupsPolicy: oneOf(
      SupplementalGroupsPolicy.Merge,
      SupplementalGroupsPolicy.Strict,
    ),
    readonlyRootfs: fc.boolean(),
    noNewPrivs: fc.boolean(),
    maskedPaths: some("/proc/kcore", "/proc/keys", "/sys/firmware"),
    readonlyPaths: some("/proc/sys", "/proc/bus"),
    seccomp: oneOf(Profile.RuntimeDefault, Profile.Unconfined).map((profileType) => ({
      profileType,
    })),
  });
  const container = fc.record({
    image: oneOf(...images).map((image) => ({ image, userSpecifiedImage: image })),
    command: oneOf<string[][]>([], [], ["sh"], ["sh", "-x"]),
    args: oneOf<string[][]>([], ["a"], ["", "b c"]),
    workingDir: oneOf("", "/work"),
    envs: some("A=pod", "A=", "PATH=/usr/bin", "HOSTNAME=pod", "D=é=1").map((pairs) =>
      pairs.map((pair) => ({
        key: pair.split("=")[0]!,
        value: Buffer.from(pair.slice(pair.indexOf("=") + 1)),
      })),
    ),
    tty: rarely,
    mounts: mounts(dir, images),
    devices: some(
      { hostPath: "/dev/null", containerPath: "/dev/nothing", permissions: "rw" },
      { hostPath: "/dev/zero", containerPath: "/dev/zeros", permissions: "r" },
    ),
    linux: fc.record({ resources, securityContext: security }),
  });
  return container.map((container) => {
    const { privileged, namespaceOptions, runAsUser } = container.linux.securityContext;
    // The kubelet always gives a user with a group.
    if (runAsUser === undefined) container.linux.securityContext.runAsGroup = undefined;
    const hostname = namespaceOptions.network === NamespaceMode.NODE ? "" : "pod";
    return {
      pod: { hostname, linux: { securityContext: { privileged, namespaceOptions } } },
      container,
    } as Case;
  });
}
