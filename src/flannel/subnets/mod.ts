// The subnet managers, which keep flannel's leases in etcd (etcd.ts) or in Node objects (kube.ts).
export { EtcdSubnetManager, type EtcdSubnetManagerOptions, LeaseLostError } from "./etcd.ts";
export { NodeSubnetManager, type NodeSubnetManagerOptions } from "./kube.ts";
export { findNodeName } from "./node-name.ts";
export { openStore, type StoreFlags } from "./store.ts";
export { readSubnetFile, type SubnetFile, writeSubnetFile } from "./subnet-file.ts";
