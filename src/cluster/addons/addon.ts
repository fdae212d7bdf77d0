// An add-on: a part of a cluster that `--disable` can leave out.

import type { ApiTransport } from "../../client/transport.ts";
import type { Component } from "../../platform/component.ts";
import type { ControlPlane, ControlPlaneStartOptions } from "../control-plane/start.ts";
import type { HostPorts } from "../machine/namespaces/host-ports.ts";
import type { AddonProcessOptions } from "../processes/addon-process.ts";
import type { NodeArguments } from "../spec/node-arguments.ts";

/** How add-ons are reached from the machine. Empty for a cluster in the machine's own network. */
export interface PublishedPorts {
  /** Opens ports on the machine. */
  hostPorts?: HostPorts | undefined;
  /** The same, if the ports of Ingresses and Gateways are opened there too. */
  gatewayPorts?: HostPorts | undefined;
  /** Replaces the addresses of --ingress-address. */
  ingressAddress?: readonly string[] | undefined;
}

export interface ControlPlaneContext extends ControlPlaneStartOptions, PublishedPorts {
  plane: ControlPlane;
  nodeArguments: NodeArguments;
  /** The API, with administrator credentials. */
  api: ApiTransport;
  /**
   * The address of the node on this machine. Undefined if the control plane runs without a node.
   */
  nodeIp: string | undefined;
  /** Whether a node had a directory on this machine before the start. */
  hadNodes: boolean;
  /** Returns the command that enters that node, which is empty if the node is the machine. */
  enterNode(): string[];
  /** The CRI endpoint of that node, whichever its runtime is. */
  runtimeEndpoint: string;
  /** The CRI socket of this machine's first node, unless its runtime is external. */
  runtimeSocket: string | undefined;
  /** The components of this process that `status` lists. */
  statusComponents: readonly Component[];
  /** Adds a component to the cluster, which stops it on shutdown and lists it in `status`. */
  addComponent(component: Component): void;
  /** Like `addComponent`, but `status` does not list the component. */
  addHiddenComponent(component: Component): void;
  /**
   * Runs idempotent writes to the API. If the API refuses one, resolves to false and retries in the
   * background.
   */
  runSetupTask(name: string, work: () => Promise<unknown>): Promise<boolean>;
}

/** The process of an add-on runs on this machine's first node. */
export function placementOf(
  context: ControlPlaneContext,
): Omit<AddonProcessOptions, "name" | "settings"> {
  const { dir, cluster, verbosity, enterNode } = context;
  return { dir, runDir: cluster.runDir, verbosity, commandPrefix: enterNode };
}

export interface NodeContext {
  nodeName: string;
  address: string;
  /** The node's directory. */
  dir: string;
  /** The API, with the RBAC permissions of the node's agents. */
  transport: ApiTransport;
}

/** Each function loads its code with `import()`, so that a disabled add-on costs nothing. */
export interface Addon {
  /** Runs once the API server is serving, while the first node starts. */
  onApiServerReady?(context: ControlPlaneContext): Promise<unknown> | undefined;
  /** Runs in the control plane's process, once this machine's nodes are Ready. */
  onNodesReady?(context: ControlPlaneContext): Promise<unknown> | undefined;
  /** Runs once cluster.json has the results of the start, which kubun's commands read. */
  onStarted?(context: ControlPlaneContext): Promise<unknown> | undefined;
  /** Runs last, so that the pods that it creates delay nothing else. */
  onComplete?(context: ControlPlaneContext): Promise<unknown> | undefined;
  /** A component that every node runs. */
  createNodeComponent?(context: NodeContext): Promise<Component>;
  /**
   * Deletes the add-on's objects when the cluster starts with it disabled. The user's objects stay.
   */
  uninstall?(api: ApiTransport, context: ControlPlaneContext): Promise<unknown>;
}

declare module "../model/distribution.ts" {
  interface Distribution {
    /** These replace the add-ons of the same names in `addons/table.ts`. Others run in addition. */
    readonly addons: Readonly<Record<string, Addon>>;
  }
}
