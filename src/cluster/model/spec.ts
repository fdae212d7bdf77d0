// What describes a cluster, as opposed to how one process runs it. Flags, --config and the
// library produce it; cluster.json stores it; control planes, nodes and add-ons read it.

import type { GivenGates } from "../../api/features/option.ts";
import { list } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import type { StorageMediaType } from "../../api/options/storage-media-type.ts";
import { bindAddress } from "./bind-address.ts";
import type { NetworksV6 } from "./dual-stack.ts";
import type { NetworkChoice } from "./network-choice.ts";
import { setting } from "./setting.ts";
import { checkedList, hostName } from "./setting-values.ts";

/** One row for each setting. The flag is the dashed key, unless the row names one. */
export const specSettings = {
  bindAddress: setting("apiServer.bindAddress", "explicit", bindAddress),
  tlsSans: setting("apiServer.tlsSANs", "restart", {
    ...checkedList(list("NAME", [], "additional DNS name or IP address in the API server's certificate; may be repeated"), hostName),
    flag: "tls-san",
  }),
};

/** An absent setting has its default, which `withDefaults(specSettings, spec)` fills in. */
export type SpecSettings = Partial<Settings<typeof specSettings>>;

/** An etcd that somebody else runs. Files are absolute paths. */
export interface EtcdSettings {
  servers: string[];
  caFile?: string;
  certFile?: string;
  keyFile?: string;
  /** Where objects begin in it. */
  prefix: string;
}

/** The fields beside the table's rows are those that several flags, or the machine, decide together. */
export interface ClusterSpec extends SpecSettings {
  podCidr: string;
  serviceCidr: string;
  /** With dual stack. */
  ipv6?: NetworksV6;
  clusterDomain: string;
  /** False where another controller gives Services of type LoadBalancer their addresses. */
  loadBalancers?: false;
  /** How pods of different nodes reach each other. A bridge where absent. */
  network?: NetworkChoice;
  /** Absent or 0 to follow the machine's uplink. */
  mtu?: number;
  /** 1 where absent; can grow. */
  controlPlanes?: number;
  /** Absent for the built-in etcd. */
  etcd?: EtcdSettings;
  storageMediaType?: StorageMediaType;
  /** Features that are on or off against their default. */
  featureGates?: GivenGates;
  /** Names of add-ons that do not run. */
  disable?: readonly string[];
}

/** Whether the add-on runs in this cluster. */
export const isEnabled = ({ disable = [], loadBalancers }: Pick<ClusterSpec, "disable" | "loadBalancers">, addon: string): boolean =>
  !disable.includes(addon) && !(addon === "load-balancers" && loadBalancers === false);
