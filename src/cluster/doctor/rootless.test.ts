import { expect, test } from "bun:test";
import { type RootlessFacts, rootlessProblems } from "./rootless.ts";

const session = {
  version: 2,
  hasUserManager: true,
  controllers: ["cpu", "memory", "pids"],
} as const;
const good: RootlessFacts = {
  user: "jo",
  kernel: "6.12.48+deb13-amd64",
  missingPackages: [],
  sysctls: [],
  subordinateIdCount: 65_536,
  cgroup: session,
  hasBridgeNetfilter: true,
  hasTun: true,
};

test("a prepared machine has no problems", () => expect(rootlessProblems(good)).toEqual([]));

test.each<[string, Partial<RootlessFacts>]>([
  [
    "sudo apt-get install uidmap",
    { missingPackages: ["uidmap"], installCommand: "apt-get install uidmap" },
  ],
  ["older than 5.11", { kernel: "5.4.0-200-generic" }],
  [
    "sudo sysctl -w user.max_user_namespaces=15000",
    { userNamespaceError: "No space left", sysctls: ["user.max_user_namespaces=15000"] },
  ],
  ["--add-subuids", { subordinateIdCount: 0 }],
  ["systemd.unified_cgroup_hierarchy=1", { cgroup: { ...session, version: 1 } }],
  ["enable-linger jo", { cgroup: { ...session, hasUserManager: false } }],
  ["Delegate=cpu", { cgroup: { ...session, controllers: ["memory", "pids"] } }],
  ["modprobe br_netfilter", { hasBridgeNetfilter: false }],
  ["/dev/net/tun", { hasTun: false }],
])("the advice names %s", (advice, facts) => {
  expect(
    rootlessProblems({ ...good, ...facts }).map(({ message, fix }) => `${message} ${fix}`),
  ).toEqual([expect.stringContaining(advice)]);
});
