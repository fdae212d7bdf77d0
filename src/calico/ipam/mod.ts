// Calico IPAM, which keeps upstream's records in the API. Start at ipam.ts. blocks.ts handles affinities, and collector.ts leaks.
export { Collector } from "./collector.ts";
export { Ipam, LOAD_BALANCER, type Owner } from "./ipam.ts";
