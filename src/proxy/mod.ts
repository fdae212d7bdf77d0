// kube-proxy: implements Services with nftables, or by relaying their traffic.
//
// Start with proxy.ts, the sync loop. service-ports.ts selects each port's endpoints for both
// modes. For nftables-proxier.ts, rules.ts turns them into rules, and table.ts has the chains and
// maps that all Services share. userspace-proxier.ts turns them into sockets and routes.
export { cleanup, KubeProxy as Proxy, type ProxyOptions } from "./proxy.ts";
export { dualStackHost, handleHealthRequest, handleStatusRequest } from "./status.ts";
