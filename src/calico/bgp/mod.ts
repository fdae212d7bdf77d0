// A BGP speaker that takes the place of calico-node's BIRD and confd. Start at node.ts, which
// compiles resources (config/) and runs the daemon (bgp.ts). speaker/ has the protocol logic, on
// top of session/, rib/, policy/ and wire/.
export * from "./config/cluster-source.ts";
export * from "./config/source.ts";
export * from "./node.ts";
