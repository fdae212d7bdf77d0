import { expect, test } from "bun:test";
import { runtimeMountPoints } from "./cgroup.ts";

test.each<[1 | 2, string[], string[]]>([
  [2, ["/sys/fs/cgroup", "/host/sys/fs/cgroup", "/sys/fs/cgroup/net_cls"], ["/sys/fs/cgroup"]],
  [1, ["/sys/fs/cgroup/cpu", "/host/sys/fs/cgroup/cpu"], ["/sys/fs/cgroup/cpu"]],
  [1, ["/cgroup/cpu"], ["/cgroup/cpu"]],
  [1, [], []],
])("on cgroup v%d with %p, containers need %p to be writable", (version, mounted, needed) => {
  const hierarchies = mounted.map((mountPoint) => ({ mountPoint, controllers: [] }));
  expect(runtimeMountPoints({ version, hierarchies, options: [] })).toEqual(needed);
});
