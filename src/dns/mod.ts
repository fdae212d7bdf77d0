// Cluster DNS: serves the records of Services and pods, forwards other names, and reads CoreDNS's
// Corefile.
//
// Start with dns-server.ts. handler.ts runs the plugins for a query, zone.ts has the cluster's
// records, and wire.ts the message format.
export { DnsServer, type DnsServerOptions } from "./dns-server.ts";
export { parseUpstream } from "./model/upstream.ts";
