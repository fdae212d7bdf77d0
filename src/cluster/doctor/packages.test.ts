import { expect, test } from "bun:test";
import { findPackageManager } from "./package-managers.ts";
import { installCommand, missingOf, nodePackages, packagesByCommand, packagesByRuntime } from "./packages.ts";

const names = (packages: readonly { name: string }[] = []) => packages.map(({ name }) => name);

test("a command requires only the programs that it runs", () => {
  expect(names(packagesByRuntime.embedded)).toEqual(["runc", "conmon", "nftables", "conntrack", "iproute2"]);
  expect(names(packagesByRuntime.external)).toEqual(["nftables", "conntrack", "iproute2"]);
  expect(names(packagesByRuntime.containerd)).toContain("containernetworking-plugins");
  expect(names(packagesByCommand.proxy)).toEqual(["nftables", "conntrack"]);
  for (const command of ["kubelet", "store", "down"]) expect(packagesByCommand[command]).toBeUndefined();
});

test("a package counts as installed if one of its files exists, whoever installed it", () => {
  const files = new Set(["crun", "conmon", "containerd", "ctr", "/usr/libexec/cni/bridge", "nft", "ip"]);
  for (const packages of [nodePackages, packagesByRuntime.containerd])
    expect(names(missingOf(packages, (file) => files.has(file)))).toEqual(["conntrack"]);
});

test.each([
  [
    'ID=linuxmint\nID_LIKE="ubuntu debian"',
    "apt-get install -y --no-install-recommends runc containerd containernetworking-plugins nftables conntrack iproute2",
  ],
  [
    'ID="rocky"\nID_LIKE="rhel centos fedora"',
    "dnf install -y --setopt=install_weak_deps=False runc containerd containernetworking-plugins nftables conntrack-tools iproute",
  ],
  ["ID=manjaro\nID_LIKE=arch", "pacman -S --needed --noconfirm runc containerd cni-plugins nftables conntrack-tools iproute2"],
  ["ID=alpine", "apk add runc containerd containerd-ctr cni-plugins nftables conntrack-tools iproute2"],
  [
    'ID="opensuse-tumbleweed"\nID_LIKE="opensuse suse"',
    "zypper --non-interactive install --no-recommends runc containerd containerd-ctr cni-plugins nftables conntrack-tools iproute2",
  ],
])("a distribution gets its own package manager and package names: %j", (osRelease, command) => {
  const manager = findPackageManager(osRelease, () => true)!;
  expect(installCommand(manager, packagesByRuntime.containerd)).toBe(command);
});

test("an unknown distribution gets the package manager that it has, if any", () => {
  expect(findPackageManager("ID=wolfi", (program) => program === "apk")?.name).toBe("apk");
  expect(findPackageManager("ID=nixos", () => false)).toBeUndefined();
});
