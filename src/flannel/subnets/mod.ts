// The subnet managers, which keep flannel's leases in etcd (etcd.ts) or in Node objects (kube.ts).
export { EtcdSubnetManager } from "./etcd.ts";
export { NodeSubnetManager } from "./kube.ts";
export { findNodeName } from "./node-name.ts";
export { openStore } from "./store.ts";
export { writeSubnetFile } from "./subnet-file.ts";
