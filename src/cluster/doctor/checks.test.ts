import { expect, test } from "bun:test";
import { evaluate as advise } from "./checks.ts";
import type { Facts as AdviceFacts } from "./facts.ts";
import { type NodeSituation, nodeRules } from "./node-checks.ts";
import { applyRules } from "./rules.ts";

type Facts = AdviceFacts & NodeSituation;

const evaluate = (facts: Facts) => [...applyRules(nodeRules, facts), ...advise(facts)];

const good: Facts = {
  root: true,
  missingPackages: [],
  programProblems: [],
  clusterExists: false,
  supportsDiskImage: true,
  ociRuntime: { name: "runc", version: "1.1.5+ds1" },
  selinuxEnforcing: false,
  cgroups: { version: 2, controllers: ["cpu", "memory", "pids", "cpuset"] },
  bridgeNetfilter: "loaded",
  containerd: "absent",
  firewall: [],
  lockedChains: [],
  nameServers: ["192.0.2.53"],
  proxies: {},
  disk: { free: 20 * 2 ** 30, files: 1_000_000 },
  kubectl: 35,
  kubernetesVersion: "1.35",
  limits: { openFiles: 1_048_576, inotifyInstances: 1024, inotifyWatches: 524_288 },
};

const rows: [check: string, state: string, facts: Partial<Facts>, message: string, fix?: string][] =
  [
    [
      "programs",
      "error",
      {
        missingPackages: [
          { name: "runc", why: "starts containers" },
          { name: "conmon", why: "keeps their output" },
        ],
        installCommand: "apk add runc conmon",
      },
      "runc is missing, which starts containers; conmon is missing, which keeps their output",
      "sudo apk add runc conmon",
    ],
    [
      "namespaces",
      "error",
      { namespacesError: "unshare failed: Operation not permitted", simulatedCommand: "kubun run" },
      "a container needs --privileged",
      "kubun run",
    ],
    [
      "overlayfs",
      "error",
      { overlay: { error: "wrong fs type", worksOnTmpfs: false } },
      "(wrong fs type): choose another --data-dir",
    ],
    [
      "overlayfs",
      "ok",
      { overlay: { error: "wrong fs type", worksOnTmpfs: true } },
      "in a disk image",
    ],
    [
      "overlayfs",
      "warning",
      {
        overlay: { error: "wrong fs type", worksOnTmpfs: true },
        supportsDiskImage: false,
        isTemporary: true,
      },
      "in memory",
    ],
    [
      "overlayfs",
      "error",
      { overlay: { error: "wrong fs type", worksOnTmpfs: true }, supportsDiskImage: false },
      "put --data-dir on a volume",
    ],
    [
      "programs",
      "warning",
      {
        missingPackages: [{ name: "runc", why: "starts containers" }],
        installCommand: "apk add runc",
        installsPackages: true,
      },
      "'kubun up' installs",
      "sudo apk add runc",
    ],
    [
      "cgroups",
      "error",
      { cgroups: { ...good.cgroups, lacksHugetlb: true } },
      "no hugetlb controller",
    ],
    ["programs", "error", { programProblems: ["ip is BusyBox's"] }, "ip is BusyBox's"],
    ["Bun image", "warning", { bunProblem: "no loader" }, "cannot start: no loader"],
    ["OCI runtime", "error", { ociRuntime: { error: "conmon is too old" } }, "conmon is too old"],
    [
      "OCI runtime",
      "warning",
      { ociRuntime: { name: "runc", version: "1.0.0~rc93" } },
      "older than 1.1",
    ],
    ["OCI runtime", "ok", { ociRuntime: { name: "crun", version: "1.21" } }, "crun 1.21"],
    [
      "SELinux",
      "warning",
      { selinuxEnforcing: true },
      "ignores seLinuxOptions",
      "sudo setenforce 0",
    ],
    [
      "cgroups",
      "error",
      { cgroups: { ...good.cgroups, error: "EROFS: read-only file system" } },
      "add --allow-unenforced-limits",
    ],
    [
      "cgroups",
      "error",
      { cgroups: { ...good.cgroups, error: "EACCES" }, isRootless: true },
      "add --allow-unenforced-limits",
    ],
    [
      "cgroups",
      "warning",
      { cgroups: { ...good.cgroups, error: "EROFS" }, allowsUnenforcedLimits: true },
      "cannot create a cgroup (EROFS), so CPU, memory",
    ],
    [
      "cgroups",
      "error",
      { cgroups: { ...good.cgroups, error: "EROFS: read-only file system", areRequired: true } },
      "use --runtime embedded",
    ],
    [
      "cgroups",
      "error",
      { cgroups: { version: 2, controllers: [] } },
      "no cpu or memory or pids controller",
    ],
    [
      "cgroups",
      "error",
      { cgroups: { version: 2, controllers: ["memory", "pids"], areRequired: true } },
      "no cpu controller",
    ],
    [
      "cgroups",
      "ok",
      { cgroups: { ...good.cgroups, rootHasProcesses: true } },
      "moves this container's processes",
    ],
    [
      "cgroups",
      "error",
      { cgroups: { version: 1, controllers: [] } },
      "no cgroups",
      "sudo mount -t cgroup2 none /sys/fs/cgroup",
    ],
    [
      "cgroups",
      "error",
      { cgroups: { version: 2, controllers: ["cpu", "pids"] } },
      "cgroup_enable=memory",
    ],
    [
      "cgroups",
      "ok",
      { cgroups: { version: 1, controllers: ["cpu", "memory", "pids"] } },
      "v1, with cpu, memory, pids",
    ],
    [
      "nftables",
      "warning",
      { nftablesError: "Operation not supported" },
      "Operation not supported",
    ],
    [
      "nftables",
      "warning",
      { policyRulesError: "No such file or directory" },
      "policies cannot be enforced",
    ],
    ["kubectl", "warning", { kubectl: 32 }, "1.32 is on PATH, and 1.34 to 1.36 are supported"],
    ["kubectl", "warning", { kubectl: undefined }, "not found on PATH"],
    ["kubectl", "ok", { kubectl: 36 }, "1.36 is supported"],
    ["nftables", "warning", { missingExpressions: ["jhash", "fib"] }, "nft_hash"],
    [
      "bridges",
      "warning",
      { bridgeNetfilter: "absent", hasOwnCni: true },
      "a CNI plugin that uses a bridge",
    ],
    [
      "bridges",
      "warning",
      { bridgeNetfilter: "absent" },
      "br_netfilter",
      "sudo modprobe br_netfilter",
    ],
    ["bridges", "ok", { bridgeNetfilter: "loadable" }, "'kubun up' loads"],
    ["containerd", "ok", { containerd: "running" }, "only with --container-runtime-endpoint"],
    ["firewall", "ok", { firewall: ["ip filter FORWARD"] }, "ip filter FORWARD would stop pods"],
    [
      "firewall",
      "warning",
      { firewall: ["inet fw input"], lockedChains: ["inet fw input"] },
      "only its own program can change it",
    ],
    [
      "firewall",
      "warning",
      { firewall: { error: "install the package iptables" } },
      "install the package iptables",
    ],
    ["name servers", "warning", { nameServers: [] }, "lists no IPv4 DNS server"],
    [
      "proxy",
      "ok",
      { proxies: { HTTPS_PROXY: "http://192.0.2.8:3128", NO_PROXY: "localhost" } },
      "through the proxy in HTTPS_PROXY",
    ],
    ["disk", "warning", { disk: { free: 2 ** 30, files: 1_000_000 } }, "1.0 GiB free"],
    [
      "disk",
      "error",
      { disk: { free: 2 ** 20, files: 1_000_000 } },
      "1 MiB free for the data directory: free some space",
    ],
    ["disk", "error", { disk: { free: 20 * 2 ** 30, files: 10 } }, "only 10 inodes"],
    ["disk", "error", { disk: { free: 20 * 2 ** 30, files: 0 } }, "only 0 inodes"],
    ["disk", "error", { clusterExists: true, runDirFull: true }, "/run/kubun is full"],
    ["disk", "ok", { disk: { free: 20 * 2 ** 30 } }, "20.0 GiB"],
    ["disk", "warning", { clusterExists: true, disk: { free: 2 ** 20 } }, "1 MiB free"],
    [
      "limits",
      "warning",
      { limits: { openFiles: 1_048_576, inotifyInstances: 128, inotifyWatches: 8192 } },
      "max_user_instances is 128",
      "sudo sysctl -w fs.inotify.max_user_instances=512 fs.inotify.max_user_watches=65536",
    ],
    [
      "limits",
      "warning",
      { limits: { ...good.limits, openFiles: 1024 } },
      "1024 files",
      "ulimit -n 4096",
    ],
  ];

test("a machine that meets all requirements can start a cluster", () => {
  const checks = evaluate(good);
  expect(checks.filter((c) => c.severity !== "ok")).toEqual([]);
});

for (const [name, state, facts, message, fix] of rows) {
  test(`${name}: ${message} (${state})`, () => {
    const checks = evaluate({ ...good, ...facts });
    const check = checks.find((c) => c.subject === name)!;
    expect(check.severity as string).toBe(state);
    expect(check.message).toContain(message);
    expect(check.remedy).toBe(fix);
    expect(checks.filter((c) => c.severity !== "ok").map((c) => c.subject)).toEqual(
      state === "ok" ? [] : [name],
    );
  });
}
