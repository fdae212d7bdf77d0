// Calico IPAM, which stores its state in the same API objects as upstream. Start at ipam.ts.
// blocks.ts manages block affinities, and collector.ts releases leaked addresses.
export { IpamGarbageCollector } from "./collector.ts";
export { type AllocationOwner, Ipam, LOAD_BALANCER } from "./ipam.ts";
