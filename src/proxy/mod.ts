// kube-proxy: implements Services with nftables.
//
// Start with proxy.ts, the sync loop. service-ports.ts selects each port's endpoints, rules.ts
// turns them into rules, and table.ts has the chains and maps that all Services share.
export { cleanup, KubeProxy as Proxy, type ProxyOptions } from "./proxy.ts";
export { handleHealthRequest, handleStatusRequest } from "./status.ts";
