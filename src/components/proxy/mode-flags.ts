// Upstream's modes iptables and ipvs, which kubun serves with nftables, and their flags.
import { choice, duration, type Option, text } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import { type ProxyMode, proxyModes } from "../../api/rules/proxy-mode.ts";
import { type LoadBalancing, proxyOptions } from "../../proxy/settings.ts";

export const modes = [...proxyModes, "iptables", "ipvs"] as const;
type Mode = (typeof modes)[number];

export const servedMode = (mode: Mode): ProxyMode => (mode === "userspace" ? mode : "nftables");

const period = (flag: string, modeNames: string): Option<number | undefined> => ({
  ...duration(0, `--nftables-${flag} in ${modeNames}`),
  fallback: undefined,
});

export const modeFlags = {
  "proxy-mode": choice(
    modes,
    "nftables",
    "proxy mode; iptables and ipvs are served with nftables; userspace relays the traffic itself and needs no nftables, but hides the client's address",
  ),
  "iptables-sync-period": period("sync-period", "any mode but ipvs"),
  "iptables-min-sync-period": period("min-sync-period", "any mode but ipvs"),
  "ipvs-sync-period": period("sync-period", "the ipvs mode"),
  "ipvs-min-sync-period": period("min-sync-period", "the ipvs mode"),
  "ipvs-scheduler": text(
    "NAME",
    "",
    "in the ipvs mode, sh picks endpoints by the client's address, and mh also by its port",
  ),
};

type Values = Settings<typeof modeFlags>;
type ModeSettings = Partial<
  Pick<
    Settings<typeof proxyOptions>,
    "nftablesSyncPeriod" | "nftablesMinSyncPeriod" | "serviceLoadBalancing"
  >
>;

const hashingSchedulers: Readonly<Record<string, LoadBalancing>> = {
  sh: "client-hash",
  mh: "flow-hash",
};

/** The settings that the mode's flags stand for. Those in `own` that are not the default stay. */
export function modeSettings(values: Values, own: ModeSettings): ModeSettings {
  const section = values["proxy-mode"] === "ipvs" ? "ipvs" : "iptables";
  const found: ModeSettings = {
    nftablesSyncPeriod: values[`${section}-sync-period`] || undefined,
    nftablesMinSyncPeriod: values[`${section}-min-sync-period`],
    serviceLoadBalancing:
      section === "ipvs" ? hashingSchedulers[values["ipvs-scheduler"]] : undefined,
  };
  const isDefault = (name: keyof ModeSettings): boolean =>
    own[name] === undefined || own[name] === proxyOptions[name].fallback;
  return Object.fromEntries(
    Object.entries(found).filter(
      ([name, value]) => value !== undefined && isDefault(name as keyof ModeSettings),
    ),
  );
}

/** Says how a mode of upstream's is served. Undefined for kubun's own. */
export function modeNotice(mode: Mode, scheduler = ""): string | undefined {
  if (mode === servedMode(mode)) return undefined;
  const isApproximated =
    mode === "ipvs" && !["", "rr", ...Object.keys(hashingSchedulers)].includes(scheduler);
  const detail = isApproximated ? `, which picks endpoints at random and not by ${scheduler}` : "";
  return `The ${mode} mode is served with nftables${detail}`;
}
