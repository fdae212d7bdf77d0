import { expect, test } from "bun:test";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { cgroups, removeCgroup } from "../../platform/linux/cgroup.ts";
import { mustRun } from "../../platform/process.ts";
import { lacks } from "../../testing/needs.ts";

const unified = cgroups().hierarchies.find(
  ({ controllers }) => controllers.length === 0,
)?.mountPoint;

test.skipIf(lacks("root", ["a cgroup v2 hierarchy", unified !== undefined]))(
  "a container's processes leave its root cgroup",
  async () => {
    const group = `kubun-test-${crypto.randomUUID()}`;
    mkdirSync(join(unified!, group));
    const delegate = `(await import(${JSON.stringify(join(import.meta.dirname, "cgroup-root.ts"))})).delegateCgroupRoot()`;
    const container = `umount -l /sys/fs/cgroup && mount -t cgroup2 none /sys/fs/cgroup && "$0" -e "$1" && cat /sys/fs/cgroup/cgroup.procs && grep ^0: /proc/$$/cgroup`;
    const enter = 'echo $$ >"$0/cgroup.procs" && exec unshare --cgroup --mount sh -c "$@"';
    try {
      expect(
        await mustRun([
          "sh",
          "-c",
          enter,
          join(unified!, group),
          container,
          process.execPath,
          delegate,
        ]),
      ).toBe("0::/init\n");
    } finally {
      await removeCgroup(group);
    }
  },
);
