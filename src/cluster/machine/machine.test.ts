// The order in which the last cluster restores the machine. Every change of the machine is replaced.
import { afterEach, expect, mock, spyOn, test } from "bun:test";
import * as fuse from "../../network/guard/fuse.ts";
import * as guard from "../../network/guard/guard.ts";
import * as cgroupRoot from "./cgroup-root.ts";
import * as changes from "./changes.ts";
import * as iptablesHint from "./iptables-hint.ts";
import { restoreHostSettings } from "./machine.ts";
import * as mountPoints from "./mount-points.ts";
import * as otherNetworks from "./other-networks.ts";
import * as sharedMounts from "./shared-mounts.ts";
import * as sysctls from "./sysctls.ts";

afterEach(() => mock.restore());

const FORWARDING = "net/ipv4/ip_forward";

/** Returns the steps, and what is printed. */
function restore(recorded: string[], newNetwork?: string): [string[], string] {
  const steps: string[] = [];
  const step = (name: string) => () => void steps.push(name);
  let changed = [FORWARDING];
  spyOn(changes, "areHostSettingsInUse").mockReturnValue(false);
  spyOn(changes, "removeSharedDir").mockReturnValue();
  spyOn(iptablesHint, "removeIptablesHint").mockReturnValue();
  spyOn(mountPoints, "removeMountPoints").mockReturnValue();
  spyOn(sharedMounts, "restoreMounts").mockReturnValue();
  spyOn(otherNetworks, "forgetOtherNetworks").mockReturnValue();
  spyOn(otherNetworks, "findNewNetwork").mockReturnValue(newNetwork);
  spyOn(sysctls, "changedSysctls").mockImplementation(() => changed);
  spyOn(sysctls, "restoreSysctls").mockImplementation((keys) => {
    steps.push(...keys);
    changed = changed.filter((key) => !keys.includes(key));
  });
  spyOn(sysctls.guardRecord, "read").mockReturnValue(
    Object.fromEntries(recorded.map((key) => [key, ""])),
  );
  spyOn(sysctls.guardRecord, "clear").mockImplementation(step("record"));
  spyOn(fuse, "removeFuse").mockImplementation(step("fuse"));
  spyOn(guard, "removeTransit").mockImplementation((family) => step(`transit ${family}`)());
  spyOn(cgroupRoot, "restoreCgroupRoot").mockImplementation(step("cgroups"));
  const write = spyOn(process.stderr, "write").mockReturnValue(true);
  restoreHostSettings();
  return [steps, write.mock.calls.map(([text]) => text).join("")];
}

test("forwarding is turned off before the rules that restrict it are removed", () => {
  expect(restore(["guarded", "ip"])).toEqual([
    [FORWARDING, "fuse", "transit IPv4", "record", "cgroups"],
    "",
  ]);
});

test("no rules are removed where kubun has added none", () => {
  expect(restore([])[0]).toEqual([FORWARDING, "record", "cgroups"]);
});

test("forwarding and its restriction stay for a network that has appeared since, but not the fuse", () => {
  expect(restore(["guarded", "ip6"], "docker0")).toEqual([
    ["fuse", "cgroups"],
    expect.stringContaining("keeping net.ipv4.ip_forward, the nftables table ip6 kubun-transit:"),
  ]);
});
