// Calico's components against their upstream counterparts. Each file in calico/ measures one.
import { bgp } from "./calico/bgp.ts";
import { datastores } from "./calico/datastores.ts";
import { networkSets } from "./calico/network-sets.ts";
import { policies } from "./calico/policies.ts";
import { type BenchOptions, type Row, runGroups } from "./report.ts";

export default function calico(options: BenchOptions): Promise<Row[]> {
  return runGroups({ bgp, policies, datastores, "network sets": networkSets }, options);
}
