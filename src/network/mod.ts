// Host networking that kube-proxy, Flannel and Calico share: nftables, iproute2, CNI configuration
// and firewalls.
//
// Start with pod-network.ts, the interface of every pod network, and bridge.ts, the default one.
// Import the files directly: re-exports here would load all of them.
export {};
