import { list, type Option } from "../api/options/option.ts";
import { checkedList } from "../cluster/model/setting-values.ts";

const shareable = ["volumes", "ports", "cronjobs"];

export const shareFlag: Option<readonly string[]> = checkedList(
  list(
    "WHAT",
    [],
    "what a copy may share with a source on this machine: volumes (hostPath, NFS and CSI), ports (node and host ports), or cronjobs (which then run in both)",
  ),
  (item) => {
    if (!shareable.includes(item)) throw new Error(`must be among ${shareable.join(", ")}`);
    return item;
  },
);
