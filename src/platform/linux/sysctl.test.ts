import { expect, test } from "bun:test";
import { dottedSysctl } from "../sysctl-name.ts";
import { checkSysctls, sysctlFile, sysctlNamespace } from "./sysctl.ts";

test("a name means the same file with either separator", () => {
  expect(sysctlFile("net.ipv4.tcp_rmem")).toBe("/proc/sys/net/ipv4/tcp_rmem");
  expect(sysctlFile("net/ipv4/tcp_rmem")).toBe("/proc/sys/net/ipv4/tcp_rmem");
  // An interface with a dot in its name.
  expect(sysctlFile("net/ipv4/conf/eth0.1/rp_filter")).toBe(
    "/proc/sys/net/ipv4/conf/eth0.1/rp_filter",
  );
  expect(sysctlFile("net.ipv4.conf.eth0/1.rp_filter")).toBe(
    "/proc/sys/net/ipv4/conf/eth0.1/rp_filter",
  );
  expect(dottedSysctl("net/ipv4/conf/eth0.1/rp_filter")).toBe("net.ipv4.conf.eth0/1.rp_filter");
});

test("a name with path traversal is rejected", () => {
  for (const name of [
    "net/../vm/swappiness",
    "net.//.vm.swappiness",
    "net/./x",
    "net..x",
    "/net/x",
    "net/",
    "",
    "net.x\0",
  ])
    expect(() => sysctlFile(name)).toThrow("is not a name");
});

test("a parameter belongs to a namespace or to the whole machine", () => {
  const of = (names: string) => names.split(" ").map(sysctlNamespace);
  expect(of("net.core.somaxconn net/ipv4/ip_forward")).toEqual(["net", "net"]);
  expect(of("kernel.shmmax kernel/sem fs.mqueue.msg_max")).toEqual(["ipc", "ipc", "ipc"]);
  expect(of("kernel.domainname user.max_user_namespaces")).toEqual(["uts", "user"]);
  expect(of("vm.swappiness kernel.msgmaxima kernel.hostname fs.file-max network.x net")).toEqual(
    Array(6).fill(undefined),
  );
});

test("only parameters of the given namespaces may be set", () => {
  const check = (name: string, ...own: ("net" | "ipc" | "uts")[]) =>
    checkSysctls([name], new Set(own));
  check("net/core/somaxconn", "net");
  expect(() => check("vm.swappiness", "net", "ipc", "uts")).toThrow(
    'sysctl "vm.swappiness" is not in a separate kernel namespace',
  );
  expect(() => check("net.core.somaxconn", "ipc")).toThrow(
    `sysctl "net.core.somaxconn" is not allowed in the host's net namespace`,
  );
  expect(() => check("kernel.sem", "net", "uts")).toThrow(
    `sysctl "kernel.sem" is not allowed in the host's ipc namespace`,
  );
});
