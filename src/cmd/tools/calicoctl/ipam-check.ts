// `kubun calicoctl ipam check`: checks that IPAM blocks, handles and pods agree.
import { ipamBlocks, ipamHandles, ipPools } from "../../../calico/ipam/model/resources.ts";
import { checkAddresses } from "../../../calico/ipam/report.ts";
import { resource } from "../../../client/resources.ts";
import { command } from "../../model/flags.ts";
import { datastoreFlags, openDatastore } from "./common.ts";

export default command({
  name: "calicoctl ipam check",
  summary: "Checks Calico IPAM for leaked addresses and for pod addresses without an allocation",
  examples: [["kubun calicoctl ipam check", "Compare allocations with the addresses of pods"]],
  flags: datastoreFlags,
  async run(o) {
    await using datastore = await openDatastore(o);
    const { api } = datastore;
    const [blocks, handles, pools, all] = await Promise.all([
      resource(api, ipamBlocks).list(),
      resource(api, ipamHandles).list(),
      resource(api, ipPools).list(),
      datastore.workloads(),
    ]);
    const report = checkAddresses({
      pools: pools.items,
      blocks: blocks.items,
      handles: handles.items,
      pods: all,
      hasContainers: datastore.storesEndpoints,
    });
    const lists: [names: readonly string[], each: string, all: string][] = [
      [report.leaked, "leaked", "IPs that are allocated in IPAM but not actually in use."],
      [
        report.unallocated,
        "in use by a pod and in an IP pool, but without an allocation",
        "in-use IPs that are in IP pools but have no corresponding IPAM allocation.",
      ],
      [report.emptyHandles, "doesn't have any active IPs", "handles with no matching IPs."],
      [
        report.missingHandles,
        "is in use in a block but doesn't exist",
        "handles mentioned in blocks with no matching handle resource.",
      ],
    ];
    if (report.duplicates.length > 0)
      lists.push([report.duplicates, "is used by several workloads", "duplicate IPs."]);
    const problems = lists.reduce((sum, [names]) => sum + names.length, 0);
    const lines = [
      `IPAM blocks record ${report.allocations} allocations.`,
      `Found ${pools.items.length} IP pools and ${report.podAddresses} workload IPs.`,
      ...lists.flatMap(([names, each, what]) => [
        ...names.map((name) => `  ${name} ${each}.`),
        `Found ${names.length} ${what}`,
      ]),
      `Check complete; found ${problems} problems.`,
    ];
    process.stdout.write(`${lines.join("\n")}\n`);
    return 0;
  },
});
