// Kernel settings that a node needs.

import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Family } from "../../api/rules/ip.ts";
import type { ProxyMode } from "../../api/rules/proxy-mode.ts";
import type { OriginalSettings } from "../../network/model/model.ts";
import { readText } from "../../platform/files.ts";
import { canSetSysctl, hasReadOnlySysctls } from "../../platform/linux/proc-sys.ts";
import { dottedSysctl } from "../../platform/sysctl-name.ts";
import type { ClusterSpec } from "../model/spec.ts";
import { type OriginalValues, originalValues } from "./changes.ts";
import { loadModule } from "./modules.ts";
import { recordOtherNetworks } from "./other-networks.ts";

export type Sysctls = Readonly<Record<string, string>>;

const originals = originalValues("sysctls.json");
export const procFile = (key: string) => join("/proc/sys", key);

/**
 * Whether other programs' networks can come to depend on a setting. With IPv6 forwarding, the
 * default route depends on accept_ra.
 */
export const isSharedSysctl = (key: string): boolean =>
  /\/(ip_forward|forwarding|accept_ra|bridge-nf-call-\w+)$/.test(key);

/** The forwarding sysctls that every host needs, even one without pods. */
export const forwardingSysctlsV4: Sysctls = { "net/ipv4/ip_forward": "1" };

/**
 * Enables IPv6 forwarding. A forwarding host ignores router advertisements unless accept_ra is 2,
 * and would lose its default route.
 */
export function forwardingSysctlsV6(): Sysctls {
  const dir = procFile("net/ipv6/conf");
  if (!existsSync(dir))
    throw new Error(
      "this cluster needs IPv6, which the kernel does not have: boot without ipv6.disable=1",
    );
  // Whoever has turned on forwarding for a read-only /proc/sys has settled the routes too.
  const linksAcceptingRa = (hasReadOnlySysctls() ? [] : readdirSync(dir)).filter(
    (link) => readFileSync(join(dir, link, "accept_ra"), "utf8").trim() === "1",
  );
  return {
    ...Object.fromEntries(linksAcceptingRa.map((link) => [`net/ipv6/conf/${link}/accept_ra`, "2"])),
    "net/ipv6/conf/all/forwarding": "1",
    "net/bridge/bridge-nf-call-ip6tables": "1",
  };
}

/** Whether the kernel has a setting, after loading the module that provides it. */
export function ensureSysctl(key: string): boolean {
  if (existsSync(procFile(key)) || !key.startsWith("net/bridge/")) return existsSync(procFile(key));
  loadModule("br_netfilter");
  if (!existsSync(procFile(key))) return false;
  recordOtherNetworks();
  // The module turns these on. It stays loaded, so `down` turns them off to leave other bridges
  // unfiltered as before.
  originals.add({
    "net/bridge/bridge-nf-call-arptables": "0",
    "net/bridge/bridge-nf-call-iptables": "0",
    "net/bridge/bridge-nf-call-ip6tables": "0",
  });
  // A firewall would now cut other programs' guests off. Whoever needs these two turns them on.
  for (const unused of ["arptables", "ip6tables"].map((p) => `net/bridge/bridge-nf-call-${p}`))
    if (canSetSysctl(unused)) writeFileSync(procFile(unused), "0");
  return true;
}

/**
 * Leaves out the settings of br_netfilter in kube-proxy's userspace mode. With `--network none`,
 * leaves out what the kernel lacks: the user's CNI plugin may need no bridge.
 */
export function applicableSysctls(
  { network, proxyMode }: Pick<ClusterSpec, "network"> & { proxyMode?: ProxyMode | undefined },
  sysctls: Sysctls,
): Sysctls {
  const applies = (key: string): boolean => {
    if (proxyMode === "userspace") return !key.startsWith("net/bridge/");
    return network?.name !== "none" || ensureSysctl(key);
  };
  return Object.fromEntries(Object.entries(sysctls).filter(([key]) => applies(key)));
}

/** Sets a sysctl after recording its original value. Returns whether it changed. */
export function setSysctl(key: string, value: string): boolean {
  const file = procFile(key);
  if (!ensureSysctl(key)) {
    const advice = key.startsWith("net/bridge/")
      ? ": run 'sudo modprobe br_netfilter' on the host, then start again"
      : "";
    throw new Error(`the kernel has no ${file}${advice}`);
  }
  const before = readFileSync(file, "utf8").trim();
  if (before === value) return false;
  if (hasReadOnlySysctls())
    throw new Error(`${dottedSysctl(key)} must be ${value}, and /proc/sys is read-only`);
  if (!canSetSysctl(key))
    throw new Error(`${dottedSysctl(key)} must be ${value}, and ${file} is read-only`);
  if (isSharedSysctl(key)) recordOtherNetworks();
  originals.add({ [key]: before });
  writeFileSync(file, value);
  return true;
}

/**
 * Resets the sysctls that another program changed, and returns their keys. Skips those of deleted
 * links.
 */
export function repairSysctls(
  desired: Sysctls,
  set: (key: string, value: string) => unknown,
): string[] {
  const changed = Object.entries(desired).filter(
    ([key, value]) => (readText(procFile(key))?.trim() ?? value) !== value,
  );
  for (const [key, value] of changed) set(key, value);
  return changed.map(([key]) => key);
}

/** A setting's value without any cluster's change; undefined if the kernel lacks the setting. */
const valueBeforeKubun = (key: string): string | undefined =>
  originals.read()[key] ?? readText(procFile(key))?.trim();

/**
 * Has the keys "ip" and "ip6", for the IP families that the machine did not forward, and "guarded"
 * once any cluster has had a guard.
 */
export const guardRecord: OriginalValues = originalValues("transit.json");

export const familySettings = {
  IPv4: { key: "ip", forwarding: "net/ipv4/ip_forward" },
  IPv6: { key: "ip6", forwarding: "net/ipv6/conf/all/forwarding" },
} as const;

/** What the guard's model needs to know. Records which of the machine's rules `down` must remove. */
export function originalSettings(families: readonly Family[]): OriginalSettings {
  const off = families
    .map((family) => familySettings[family])
    .filter(({ forwarding }) => valueBeforeKubun(forwarding) === "0");
  guardRecord.add(Object.fromEntries([["guarded", ""], ...off.map(({ key }) => [key, ""])]));
  const recorded = guardRecord.read();
  const filtersBridges = (family: Family): boolean =>
    valueBeforeKubun(`net/bridge/bridge-nf-call-${familySettings[family].key}tables`) === "1";
  return {
    unforwarded: families.filter((family) => familySettings[family].key in recorded),
    unfiltered: families.filter((family) => !filtersBridges(family)),
  };
}

export const changedSysctls = (): string[] => Object.keys(originals.read());

export function restoreSysctls(keys: readonly string[]): void {
  if (hasReadOnlySysctls()) return;
  for (const [key, value] of Object.entries(originals.read())) {
    // kubun sets nothing to 0, so that is another program's choice, as NetworkManager's for
    // accept_ra.
    const current = readText(procFile(key))?.trim();
    if (keys.includes(key) && current !== "0" && canSetSysctl(key))
      writeFileSync(procFile(key), value);
  }
  originals.remove(keys);
}
