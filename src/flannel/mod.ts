// Flannel: gives each host a subnet of the pod network, and connects the hosts with a backend.
//
// Start with flannel.ts, the daemon, and model/types.ts, which defines its two interfaces. subnets/
// keeps the leases in etcd or in Node objects. The backends are vxlan/, host-gw.ts, wireguard.ts
// and udp/.
export { cleanup } from "./cleanup.ts";
export { Flannel, type FlannelOptions } from "./flannel.ts";
export type { InterfaceSelector } from "./interface.ts";
export type * from "./model/types.ts";
export * from "./subnets/mod.ts";
