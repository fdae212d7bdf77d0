import { expect, test } from "bun:test";
import { type RootlessFacts, rootlessProblems, rootlessWarnings } from "./rootless.ts";

const session = {
  version: 2,
  hasUserManager: true,
  controllers: ["cpu", "memory", "pids"],
} as const;
const good: RootlessFacts = {
  user: "jo",
  kernel: "6.12.48+deb13-amd64",
  missingPackages: [],
  programProblems: [],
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
    {
      missingPackages: [{ name: "uidmap", why: "maps users" }],
      installCommand: "apt-get install uidmap",
    },
  ],
  ["older than 5.11", { kernel: "5.4.0-200-generic" }],
  [
    "sudo sysctl -w user.max_user_namespaces=15000",
    { userNamespaceError: "No space left", sysctls: ["user.max_user_namespaces=15000"] },
  ],
  ["no_new_privs", { hasNoNewPrivs: true }],
  ["--add-subuids", { subordinateIdCount: 0 }],
  ["/dev/net/tun", { hasTun: false }],
])("the advice names %s", (advice, facts) => {
  expect(
    rootlessProblems({ ...good, ...facts }).map(({ message, remedy }) => `${message} ${remedy}`),
  ).toEqual([expect.stringContaining(advice)]);
});

test.each<[string, RootlessFacts["cgroup"]]>([
  ["systemd.unified_cgroup_hierarchy=1", { ...session, version: 1 }],
  ["enable-linger jo", { ...session, hasUserManager: false }],
  ["not writable", { ...session, isReadOnly: true }],
  ["Delegate=cpu", { ...session, controllers: ["memory", "pids"] }],
])("a node runs without delegated cgroups, and the warning names %s", (advice, cgroup) => {
  expect(rootlessProblems({ ...good, cgroup })).toEqual([]);
  const warnings = rootlessWarnings({ ...good, cgroup });
  expect(warnings.map(({ message, remedy }) => `${message} ${remedy}`)).toEqual([
    expect.stringMatching(new RegExp(`no effect.*${advice}`, "s")),
  ]);
});

test("a node can run without br_netfilter, in kube-proxy's userspace mode", () => {
  expect(rootlessProblems({ ...good, hasBridgeNetfilter: false })).toEqual([]);
});
