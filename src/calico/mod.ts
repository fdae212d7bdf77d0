// Calico: routed pod networking and network policy.
//
// Start with node/, which runs Felix (felix/), the BGP speaker (bgp/) and the tunnels (overlay/) on
// each node. cni/ and ipam/ connect pods, resources/ defines the CRDs, and ctl/ is calicoctl.
// datastore/ keeps the resources in Kubernetes or etcd, and kubernetes/ converts between their kinds.
// Import the files directly: re-exports here would load all of them.
export {};
