// `kubun calicoctl ipam show`: shows the usage of IP pools, or the owner of an address.

import { formatAddress, parseAddress } from "../../../api/rules/ip.ts";
import { allocationsOf } from "../../../calico/ipam/block.ts";
import {
  type IpamBlock,
  ipamBlocks,
  ipPools,
  ipReservations,
} from "../../../calico/ipam/model/resources.ts";
import { reservedNetworks } from "../../../calico/ipam/pools.ts";
import { type Utilization, utilization } from "../../../calico/ipam/report.ts";
import { resource } from "../../../client/resources.ts";
import { formatBorderedTable } from "../../../platform/text-table.ts";
import { bool, command, text, UsageError } from "../../model/flags.ts";
import { tableColumns } from "../../model/table-columns.ts";
import { datastoreFlags, openDatastore } from "./common.ts";

const withPercentage = (part: bigint, { total }: Utilization) =>
  `${part} (${Math.round((100 * Number(part)) / Number(total))}%)`;

const rowOf = (use: Utilization) => {
  const free = use.total - use.used - use.reserved;
  return [
    use.grouping,
    use.cidr,
    String(use.total),
    withPercentage(use.used, use),
    withPercentage(use.reserved, use),
    withPercentage(free < 0n ? 0n : free, use),
  ];
};

function ownerOf(ip: string, blocks: readonly IpamBlock[]): string {
  const address = parseAddress(ip);
  if (!address) throw new UsageError(`--ip ${ip} is not an IP address`);
  const canonicalIp = formatAddress(address);
  const found = blocks
    .flatMap(({ spec }) => allocationsOf(spec))
    .find((a) => formatAddress(a.address) === canonicalIp);
  if (!found) return `${canonicalIp} is not assigned\n`;
  const { handle_id = "<none>", secondary = {} } = found.attribute;
  const attributes = Object.entries(secondary)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, value]) => `  ${key}: ${value}\n`);
  return `IP ${canonicalIp} is in use\nHandle ID: ${handle_id}\n${attributes.length > 0 ? "Active Owner Attributes:\n" : ""}${attributes.join("")}`;
}

export default command({
  name: "calicoctl ipam show",
  examples: [
    ["kubun calicoctl ipam show --show-blocks", "Show the usage of each pool and block"],
    ["kubun calicoctl ipam show --ip 10.244.0.5", "Show which pod has an address"],
  ],
  flags: {
    ...datastoreFlags,
    ip: text("ADDRESS", "", "show the allocation of this IP address"),
    "show-blocks": bool(false, "also show each block of the pools"),
  },
  async run(o) {
    await using datastore = await openDatastore(o);
    const { api } = datastore;
    const blocks = (await resource(api, ipamBlocks).list()).items;
    if (o.ip !== "") {
      process.stdout.write(ownerOf(o.ip, blocks));
      return 0;
    }
    const [pools, reservations] = await Promise.all([
      resource(api, ipPools).list(),
      resource(api, ipReservations).list(),
    ]);
    const reserved = reservedNetworks(reservations.items);
    const uses = utilization(pools.items, blocks, reserved).filter(
      ({ grouping }) => o["show-blocks"] || grouping === "IP Pool",
    );
    const header = tableColumns.calicoctlIpamShow;
    process.stdout.write(`${formatBorderedTable(header, uses.map(rowOf), "left")}\n`);
    return 0;
  },
});
