// `kubun calico felix`: Felix on a node of any cluster, as a process of its own.

import { networkInterfaces } from "node:os";
import { settingsOf } from "../../api/options/settings.ts";
import { contains, parseAddress, parseNetwork } from "../../api/rules/ip.ts";
import { nodeNameOf } from "../../api/rules/node-name.ts";
import { felixOptions } from "../../calico/felix/settings.ts";
import { releaseHostSettings, setSysctlFor } from "../../cluster/machine/machine.ts";
import { needsRoot } from "../../cluster/model/sudo.ts";
import {
  openNodeDatastore,
  registerNode,
  whenAvailable,
} from "../../components/calico/datastore.ts";
import { IpRoute } from "../../network/iproute.ts";
import { setVerbosity } from "../../platform/log.ts";
import { bool, command, integer, text, verbosity } from "../model/flags.ts";
import { calicoNodeFlags } from "../model/shared-flags.ts";
import { runWithHealth } from "./run-component.ts";

/** The bridge that has an address in the node's pod CIDR, if pods are attached to one. */
async function bridgeOf(podNetworks: readonly string[]): Promise<string | undefined> {
  const [bridges] = await new IpRoute().list<{ ifname: string }>("ip", ["link show type bridge"]);
  const networks = podNetworks.map(parseNetwork);
  const isInPodNetwork = (text: string) => {
    const address = parseAddress(text);
    return address !== undefined && networks.some((n) => contains(n, address));
  };
  return Object.entries(networkInterfaces()).find(
    ([name, list]) =>
      bridges!.rows.some((b) => b.ifname === name) && list?.some((a) => isInPodNetwork(a.address)),
  )?.[0];
}

export default command({
  name: "calico felix",
  summary: "Runs Felix, which enforces network policies on this node with nftables",
  examples: [
    [
      "kubun calico felix --kubeconfig admin.kubeconfig --node-name node-1",
      "Enforce network policies on the node node-1",
    ],
  ],
  flags: {
    ...calicoNodeFlags,
    "nftables-table": text("NAME", "calico", "name of Felix's nftables tables, one per IP family"),
    "metrics-port": integer(
      "N",
      9091,
      "port of Felix's /metrics, /healthz and /readyz; 0 disables them",
      [0, 65_535],
    ),
    cleanup: bool(false, "remove Felix's nftables tables and exit"),
    v: verbosity,
  },
  settings: felixOptions,
  async run(o) {
    setVerbosity(o.v);
    if (process.getuid?.() !== 0) throw needsRoot("felix needs root to change the kernel's tables");
    const { cleanup, Felix } = await import("../../calico/felix/mod.ts");
    const tableName = o["nftables-table"];
    if (o.cleanup) {
      await cleanup(tableName);
      releaseHostSettings(tableName);
      return 0;
    }
    await using datastore = await openNodeDatastore(o, "felix");
    const nodeName = o["node-name"] || process.env.NODENAME || nodeNameOf();
    const node = await whenAvailable(() => registerNode(datastore, nodeName));
    const podNetworks = node.spec?.podCIDRs ?? [];
    const bridge = datastore.storesEndpoints ? "cali*" : await bridgeOf(podNetworks);
    const felix = new Felix({
      transport: datastore.api,
      nodeName,
      tableName,
      podNetworks,
      setSysctl: (key, value) => setSysctlFor(tableName, key, value),
      ...(bridge ? { bridge } : {}),
      dispatchesByInterface: datastore.storesEndpoints,
      ...settingsOf(felixOptions, o),
    });
    return await runWithHealth(felix, {
      flag: "metrics-port",
      host: o["metrics-host"],
      port: o["metrics-port"],
      notReady: () => datastore.trouble() ?? felix.notReady(),
      metrics: () => felix.metrics.text(),
      metricsForbidden: () => felix.metricsDisabledReason(),
    });
  },
});
