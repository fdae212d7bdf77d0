// Computes the commands that create or update a VXLAN device.
import type { Network } from "../../api/rules/ip.ts";
import { addressChanges, type ListedAddresses } from "./addresses.ts";

export interface Device {
  name: string;
  mac: string;
  mtu: number;
  vni: number;
  port: number;
  gbp: boolean;
  learning: boolean;
  /** The external interface, and the host's address on it. */
  link: string;
  local: string;
}

/** The relevant fields of `ip -json -details address show dev DEVICE`. */
export interface ListedDevice extends ListedAddresses {
  flags: string[];
  mtu: number;
  /** The MAC address. */
  address: string;
  linkinfo?: {
    info_kind?: string;
    info_data?: {
      id?: number;
      local?: string;
      local6?: string;
      link?: string;
      port?: number;
      learning?: boolean;
      gbp?: boolean;
    };
  };
}

/** Describes a difference that requires recreating the device, or returns undefined. */
function incompatible(desired: Device, { linkinfo }: ListedDevice): string | undefined {
  const { info_kind: kind, info_data: current = {} } = linkinfo ?? {};
  if (kind !== "vxlan") return `type: vxlan vs ${kind ?? "none"}`;
  const pairs = {
    vni: [desired.vni, current.id],
    port: [desired.port, current.port],
    gbp: [desired.gbp, current.gbp ?? false],
    learning: [desired.learning, current.learning ?? false],
    "external interface": [desired.link, current.link],
    "external IP": [desired.local, current.local ?? current.local6],
  };
  const [name, values] = Object.entries(pairs).find(([, [a, b]]) => a !== b) ?? [];
  return values && `${name}: ${values.join(" vs ")}`;
}

const addCommand = (d: Device) =>
  `link add ${d.name} address ${d.mac} mtu ${d.mtu} type vxlan id ${d.vni} dev ${d.link} local ${d.local} dstport ${d.port} ${d.learning ? "learning" : "nolearning"}${d.gbp ? " gbp" : ""}`;

export interface DeviceChanges {
  commands: string[];
  /** Why the device is recreated, which also deletes its routes and entries. */
  recreateReason?: string;
}

/**
 * @param subnet the host's subnet; the device gets its first address
 * @param found the existing device, if any
 * @param owned see `addressChanges`
 */
export function deviceChanges(
  desired: Device,
  subnet: Network,
  found: ListedDevice | undefined,
  owned?: readonly Network[],
): DeviceChanges {
  const recreateReason = found && incompatible(desired, found);
  const reusable = recreateReason === undefined ? found : undefined;
  const commands: string[] = [];
  if (recreateReason !== undefined) commands.push(`link delete ${desired.name}`);
  if (!reusable) commands.push(addCommand(desired));
  if (reusable && reusable.address !== desired.mac)
    commands.push(`link set ${desired.name} address ${desired.mac}`);
  if (reusable && reusable.mtu !== desired.mtu)
    commands.push(`link set ${desired.name} mtu ${desired.mtu}`);
  commands.push(...addressChanges(desired.name, subnet, reusable, owned));
  if (!reusable?.flags.includes("UP")) commands.push(`link set ${desired.name} up`);
  return { commands, ...(recreateReason === undefined ? {} : { recreateReason }) };
}
