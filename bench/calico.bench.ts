// Calico's components against their upstream counterparts. Each file in calico/ measures one.
import { bgp } from "./calico/bgp.ts";
import { networkSets } from "./calico/network-sets.ts";
import { policies } from "./calico/policies.ts";
import type { BenchOptions, Row } from "./report.ts";

export default async function calico(options: BenchOptions): Promise<Row[]> {
  return [...(await bgp(options)), ...(await policies(options)), ...(await networkSets(options))];
}
