import { expect, test } from "bun:test";
import { makePod } from "../../pod/testing.ts";
import { linuxResources } from "./config.ts";
import { type EnforcementSupport, unenforcedSettingEvents } from "./unenforced.ts";

const limited = makePod({
  containers: [{ name: "a", resources: { limits: { cpu: "1", memory: "64Mi" } } }],
});
const labeled = makePod({ securityContext: { seLinuxOptions: { level: "s0:c1" } } });
const reasons = (...args: Parameters<typeof unenforcedSettingEvents>) =>
  unenforcedSettingEvents(...args).map(([type, reason]) => `${type} ${reason}`);

test("without the memory controller a container gets its other limits, and its pod an event", () => {
  const machine = {
    memory: 2 ** 30,
    swap: 0,
    hugePages: {},
    singleProcessOOMKill: false,
    hasCgroupFile: () => false,
  };
  const node = {
    ...machine,
    hasController: (name: string) => name !== "memory",
    selinux: "absent" as const,
  };
  expect(linuxResources(limited, limited.spec.containers[0]!, node)).toMatchObject({
    memoryLimitInBytes: 0n,
    cpuQuota: 100_000n,
  });
  expect(unenforcedSettingEvents(limited, node)).toEqual([
    ["Warning", "LimitNotEnforced", expect.stringContaining("cgroup_enable=memory")],
  ]);
  expect(unenforcedSettingEvents(makePod(), node)).toEqual([]);
});

test("without cgroups, each limit that needs one gets an event, and so does MKNOD", () => {
  const limits = { memory: "1Gi", "hugepages-2Mi": "2Mi", "ephemeral-storage": "1Gi" };
  const securityContext = { capabilities: { add: ["MKNOD"] } };
  const pod = makePod({
    resources: { limits: { cpu: "1" } },
    containers: [{ name: "a", resources: { limits }, securityContext }],
  });
  const node = { hasController: () => false, cgroupsError: "EROFS", selinux: "absent" as const };
  expect(unenforcedSettingEvents(pod, node).map(([, , message]) => message)).toEqual([
    "The cpu limit is not enforced: the node cannot create cgroups (EROFS).",
    "The hugepages-2Mi limit is not enforced: the node cannot create cgroups (EROFS).",
    "The memory limit is not enforced: the node cannot create cgroups (EROFS).",
    expect.stringContaining("MKNOD"),
  ]);
});

test("seLinuxOptions that have no effect are reported", () => {
  const on = (selinux: EnforcementSupport["selinux"]) =>
    reasons(labeled, { hasController: () => true, selinux });
  expect([on("absent"), on("unused"), on("used")]).toEqual([
    ["Normal SELinuxOptionsIgnored"],
    ["Warning SELinuxOptionsIgnored"],
    [],
  ]);
});
