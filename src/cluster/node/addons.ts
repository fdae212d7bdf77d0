// What a node runs besides its runtime and pod network, and where the configuration comes from.
import type { ProxyMode } from "../../api/rules/proxy-mode.ts";
import type { KubeletRun } from "../../components/kubelet/open.ts";
import type { KubeletOptions } from "../../kubelet/mod.ts";
import type { Component } from "../../platform/component.ts";
import type { ProxyOptions } from "../../proxy/mod.ts";
import type { NodeContext, NodeDescription } from "./context.ts";
import type { PolicyAgent } from "./datapath.ts";
import type { Networking, NetworkRequest } from "./networking.ts";
import type { NodeRuntime } from "./runtime.ts";

/** What a node offers its add-ons. The options are those that the node itself decides. */
export interface NodeParts extends NodeContext {
  networking: Networking;
  runtime: NodeRuntime;
  kubeletOptions: KubeletOptions;
  proxyOptions: ProxyOptions;
  /** Called during `create`, with the setting of the built-in kube-proxy. */
  onNodePortAddresses(list: readonly string[] | undefined): void;
  /** Takes the mode of each kube-proxy that starts later than the node. */
  onProxyModeChanged(mode: ProxyMode): void;
}

/** The node starts and stops the components of these lists. */
export interface AddonComponents {
  policies: PolicyAgent | undefined;
  /** Reads the kubelet's configuration, and throws if it is invalid. */
  createKubelet(): Promise<KubeletRun>;
  /** Whether the user may have edited that configuration in the node. */
  hasUserFiles?: boolean;
  /** They start once the runtime serves. */
  beforeKubelet: Component[];
  withKubelet: Component[];
  afterKubelet: Component[];
  /** The components that run for pods at the moment, for `status`. */
  ofPods(): Component[];
}

export interface NodeAddons extends NetworkRequest {
  /** Labels of the Node, which those of the settings override. */
  labels?: KubeletOptions["nodeLabels"];
  /** Set if they know that the node's /etc and /run are its own, although it is not isolated. */
  hasOwnRoot?: boolean;
  create(node: NodeParts): Promise<AddonComponents>;
}

declare module "../model/distribution.ts" {
  interface NodeConventions {
    addons(node: NodeDescription): Promise<NodeAddons>;
  }
}
