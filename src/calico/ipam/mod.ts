export { Collector } from "./collector.ts";
export { Ipam, LOAD_BALANCER, type Owner, type Request } from "./ipam.ts";
