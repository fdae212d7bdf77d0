// The subnet managers' options, with upstream's defaults.
import { integer, text } from "../../api/options/option.ts";

export const DEFAULT_ETCD_ENDPOINTS = "http://127.0.0.1:4001,http://127.0.0.1:2379";

export const etcdLeaseOptions = {
  prefix: {
    ...text(
      "KEY",
      "/coreos.com/network",
      "etcd key prefix of the network configuration and subnet leases",
    ),
    flag: "etcd-prefix",
  },
  renewMargin: {
    ...integer(
      "MINUTES",
      60,
      "minutes before its expiry at which a subnet lease in etcd is renewed",
      [1, 1439],
    ),
    flag: "subnet-lease-renew-margin",
  },
};

export const nodeLeaseOptions = {
  annotationPrefix: {
    ...text("PREFIX", "flannel.alpha.coreos.com", "prefix of flannel's node annotations"),
    flag: "kube-annotation-prefix",
  },
};
