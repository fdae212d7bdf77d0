// What `kubun calico node` does for its host. In kubun's own clusters, the node does all this.

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { type Family, familyOf } from "../../api/rules/ip.ts";
import type { Opening } from "../../network/model/openings.ts";
import type { Component } from "../../platform/component.ts";
import type { CalicoDatastore } from "../datastore/model/datastore.ts";
import { forwardingSysctls } from "../model/workload-sysctls.ts";
import type { OverlayState } from "../overlay/overlay.ts";
import { NetworkCondition } from "./condition.ts";
import { firewallOpenings, hostFirewall } from "./firewall.ts";
import { MTU_FILE, NODENAME_FILE, writePluginFile } from "./plugin-files.ts";

export interface HostSetupOptions {
  datastore: CalicoDatastore;
  nodeName: string;
  /** The host's name in Kubernetes. */
  kubernetesName: string;
  linkPrefix: string;
}

function enableForwarding(family: Family): void {
  const path = `/proc/sys/${forwardingSysctls[family]}`;
  if (existsSync(path) && readFileSync(path, "utf8").trim() === "0") writeFileSync(path, "1");
}

export class HostSetup {
  readonly #o: HostSetupOptions;
  #openings: readonly Opening[] = [];
  #mtu: number | undefined;

  constructor(options: HostSetupOptions) {
    this.#o = options;
  }

  update(state: OverlayState): void {
    const { datastore, linkPrefix } = this.#o;
    const otherPrefixes = datastore.storesEndpoints && state.felix.interfacePrefix?.match(/[^,]+/g);
    this.#openings = firewallOpenings(state, [linkPrefix, ...(otherPrefixes || [])]);
    if (state.mtu !== this.#mtu) writePluginFile(MTU_FILE, String(state.mtu));
    this.#mtu = state.mtu;
    // On etcd, Felix does this for the first workload, because a host may have none.
    if (!datastore.storesEndpoints)
      for (const { spec } of state.pools) enableForwarding(familyOf(spec.cidr));
  }

  /** Adds the host's parts to `network`. The firewall opens only once the policies are in force. */
  around(network: Component): Component {
    const { datastore, nodeName, kubernetesName } = this.#o;
    const firewall = hostFirewall(() => this.#openings);
    let isOpen = false;
    let isStopped = false;
    const notReady = (): string | undefined =>
      network.notReady() ?? (isOpen ? firewall.notReady() : "opening the host's firewall");
    const condition =
      datastore.cluster &&
      new NetworkCondition(datastore.cluster, kubernetesName, () => notReady() === undefined);
    return {
      name: network.name,
      async start() {
        writePluginFile(NODENAME_FILE, nodeName);
        condition?.start();
        await network.start();
        if (isStopped) return;
        await firewall.start();
        isOpen = true;
      },
      notReady,
      async stop() {
        isStopped = true;
        await Promise.all([network.stop(), firewall.stop(), condition?.stop()]);
      },
    };
  }
}
