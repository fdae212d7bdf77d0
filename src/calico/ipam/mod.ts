// Calico IPAM, which stores its state in the same API objects as upstream. Start at ipam.ts. blocks.ts manages block affinities,
// and collector.ts releases leaked addresses.
export { Collector } from "./collector.ts";
export { Ipam, LOAD_BALANCER, type Owner } from "./ipam.ts";
