// `kubun calicoctl ipam release --ip ADDRESS`
import { formatAddress, parseAddress, parseNetwork } from "../../../api/rules/ip.ts";
import { allocationsOf } from "../../../calico/ipam/block.ts";
import { Ipam } from "../../../calico/ipam/mod.ts";
import { ipamBlocks } from "../../../calico/ipam/model/resources.ts";
import { resource } from "../../../client/resources.ts";
import { command, text, UsageError } from "../../model/flags.ts";
import { datastoreFlags, openDatastore } from "./common.ts";

export default command({
  name: "calicoctl ipam release",
  examples: [["kubun calicoctl ipam release --ip 10.244.0.5", "Release a leaked address"]],
  flags: { ...datastoreFlags, ip: text("ADDRESS", "", "the IP address to release") },
  async run(o) {
    const address = parseAddress(o.ip);
    if (!address) throw new UsageError("calicoctl ipam release needs --ip with an IP address");
    const canonicalIp = formatAddress(address);
    await using datastore = await openDatastore(o);
    const { api } = datastore;
    for (const { spec } of (await resource(api, ipamBlocks).list()).items) {
      const found = allocationsOf(spec).filter(
        (allocation) => formatAddress(allocation.address) === canonicalIp,
      );
      if (found.length === 0) continue;
      await new Ipam(api).releaseAllocations(parseNetwork(spec.cidr), found);
      process.stdout.write(`Successfully released IP address ${canonicalIp}\n`);
      return 0;
    }
    throw new Error(`IP address ${canonicalIp} is not assigned`);
  },
});
