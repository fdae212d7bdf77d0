// Runs a test process that needs root as if on a machine of its own: with its own network, mounts,
// processes, host name, /run and cgroups. Several can run at once, and one that fails or is killed
// leaves nothing on the real machine.
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { cgroups } from "../../src/platform/linux/cgroup.ts";
import { NETWORK_SETUP } from "../../test/e2e/support/network-setup.ts";

const PREFIX = "tests-";

/** A component under sudo would use the cluster in root's kubeconfig. */
const NO_ROOT_KUBECONFIG = "[ ! -d ~root/.kube ] || mount -t tmpfs -o mode=700 tmpfs ~root/.kube";

let count = 0;

/**
 * Where a job's cgroups are created. On v2 a cgroup that has processes can't have children with
 * controllers.
 */
function parents(): { dir: string; mountPoint: string; controllers: readonly string[] }[] {
  const { version, hierarchies } = cgroups();
  const own = readFileSync("/proc/self/cgroup", "utf8")
    .trim()
    .split("\n")
    .map((line) => line.split(":"));
  return hierarchies
    .filter(({ mountPoint }) => mountPoint.startsWith("/sys/fs/cgroup"))
    .map(({ mountPoint, controllers }) => {
      const path =
        own.find(([, names = ""]) =>
          names.split(",").some((name) => controllers.includes(name)),
        )?.[2] ?? "/";
      const dir = join(mountPoint, version === 1 ? path : "/");
      // A container without a cgroup namespace has only its own cgroup mounted.
      return { dir: existsSync(dir) ? dir : mountPoint, mountPoint, controllers };
    });
}

/** Shell commands that mount the cgroups of a new cgroup namespace. */
function mountCgroups(): string[] {
  if (cgroups().version === 2)
    return [
      "mount -t cgroup2 cgroup2 /sys/fs/cgroup",
      "mkdir /sys/fs/cgroup/init",
      "echo 0 >/sys/fs/cgroup/init/cgroup.procs",
      'for name in $(cat /sys/fs/cgroup/cgroup.controllers); do echo "+$name" >/sys/fs/cgroup/cgroup.subtree_control; done',
    ];
  return [
    "mount -t tmpfs -o mode=755 tmpfs /sys/fs/cgroup",
    ...parents().flatMap(({ mountPoint, controllers }) => {
      const names = controllers.filter((name) => !name.startsWith("release_agent=")).join(",");
      return [
        `mkdir ${mountPoint}`,
        names
          ? `mount -t cgroup -o ${names} cgroup ${mountPoint}`
          : `mount -t cgroup2 cgroup2 ${mountPoint}`,
      ];
    }),
  ];
}

function removeTree(dir: string): void {
  for (const entry of readdirSync(dir, { withFileTypes: true }))
    if (entry.isDirectory()) removeTree(join(dir, entry.name));
  rmdirSync(dir);
}

export class Sandbox implements AsyncDisposable {
  readonly #dirs: readonly string[];

  /** @param cpuWeight its share of busy CPUs, relative to that of other sandboxes */
  constructor(cpuWeight: number) {
    const name = `${PREFIX}${process.pid}-${count++}`;
    this.#dirs = parents().map(({ dir }) => join(dir, name));
    for (const dir of this.#dirs) {
      mkdirSync(dir);
      for (const [file, usual] of Object.entries({ "cpu.shares": 1024, "cpu.weight": 100 }))
        if (existsSync(join(dir, file))) writeFileSync(join(dir, file), String(usual * cpuWeight));
      // A new cpuset of v1 is empty, and accepts no process.
      if (cgroups().version === 1 && existsSync(join(dir, "cpuset.cpus")))
        for (const file of ["cpuset.cpus", "cpuset.mems"])
          writeFileSync(join(dir, file), readFileSync(join(dirname(dir), file)));
    }
  }

  /** The command that runs `command` in the sandbox. Killing it kills every process there. */
  wrap(command: readonly string[], isOnline: boolean): string[] {
    const namespaces = ["--mount", "--pid", "--uts", "--ipc", ...(isOnline ? [] : ["--net"])];
    // An online job keeps /run, where the resolver's configuration may be.
    const network = isOnline ? [] : [NETWORK_SETUP, "mount -t tmpfs -o mode=755 tmpfs /run"];
    const sysfs = [
      "umount -l /sys",
      "mount -t sysfs sysfs /sys",
      "mount -t securityfs securityfs /sys/kernel/security 2>/dev/null || true",
    ];
    // Root's build cache and former layer cache, for the tests that unset KUBUN_HOME.
    const cache = [
      "mkdir -p /var/cache/kubun",
      "mount -t tmpfs -o mode=755 tmpfs /var/cache/kubun",
    ];
    // The shell stays as PID 1, which reaps orphans.
    const mounts = [
      "set -e",
      ...network,
      ...sysfs,
      ...cache,
      NO_ROOT_KUBECONFIG,
      ...mountCgroups(),
      '"$@" || exit',
    ].join("\n");
    // Only the child enters the cgroups, so that on v2 it can leave the namespace's root empty.
    const enter = [
      "set -e",
      ...this.#dirs.map((dir) => `echo 0 >${dir}/cgroup.procs`),
      'exec unshare --cgroup sh -c "$0" sh "$@"',
    ].join("\n");
    return [
      "unshare",
      ...namespaces,
      "--fork",
      "--kill-child",
      "--mount-proc",
      "sh",
      "-c",
      enter,
      mounts,
      ...command,
    ];
  }

  /** CPU time of all its processes, containers included. */
  cpuSeconds(): number | undefined {
    for (const dir of this.#dirs) {
      if (existsSync(join(dir, "cpuacct.usage")))
        return Number(readFileSync(join(dir, "cpuacct.usage"), "utf8")) / 1e9;
      const usage =
        existsSync(join(dir, "cpu.stat")) &&
        /^usage_usec (\d+)/.exec(readFileSync(join(dir, "cpu.stat"), "utf8"));
      if (usage) return Number(usage[1]) / 1e6;
    }
    return undefined;
  }

  /** Removes its cgroups, once the kernel has ended the processes of the PID namespace. */
  async [Symbol.asyncDispose](): Promise<void> {
    const deadline = performance.now() + 30_000;
    for (const dir of this.#dirs)
      while (existsSync(dir))
        try {
          removeTree(dir);
        } catch (error) {
          if (performance.now() > deadline) throw error;
          await Bun.sleep(20);
        }
  }
}
