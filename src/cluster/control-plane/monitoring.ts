// Sets up the metrics ports of the scheduler and the controller manager in a cluster from
// `kubun up`.

import { type MonitoredComponent, metricsPorts } from "../../api/rules/metrics-ports.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Files } from "../../components/model/in-cluster.ts";
import type { MetricsProvider } from "../../components/serving/elected.ts";
import type { Component } from "../../platform/component.ts";
import type { PlanePki } from "../credentials/plane-pki.ts";
import { isWildcard } from "../model/bind-address.ts";
import { type ClusterSpec, isAddonEnabled } from "../model/spec.ts";

interface MonitoringOptions extends Files {
  /** False for the library, whose clusters must not take the machine's well-known ports. */
  servesComponentMetrics?: boolean;
  listen: readonly { host: string }[];
  advertiseAddress?: string | undefined;
}

/** The address at which pods reach this control plane, if it listens there. */
const podFacingAddress = ({
  servesComponentMetrics,
  listen,
  advertiseAddress,
}: MonitoringOptions): string | undefined =>
  servesComponentMetrics && listen.some(({ host }) => isWildcard(host) || host === advertiseAddress)
    ? advertiseAddress
    : undefined;

/** The components that pods can scrape. */
export function monitoredComponents(
  spec: ClusterSpec,
  options: MonitoringOptions,
): MonitoredComponent[] {
  if (podFacingAddress(options) === undefined) return [];
  const others = ["kube-controller-manager", "kube-scheduler", "kube-proxy"] as const;
  return ["kube-dns", ...(isAddonEnabled(spec, "metrics-endpoints") ? others : [])];
}

/**
 * Tracks the current scheduler and controller manager instances. With leader election, each term as
 * leader creates a new instance.
 */
export class Monitoring {
  readonly #current = new Map<MetricsProvider["name"], MetricsProvider>();

  track(make: () => MetricsProvider): () => Component {
    return () => {
      const component = make();
      this.#current.set(component.name, component);
      return component;
    };
  }

  /**
   * Creates a MetricsPort for each tracked component. The caller starts them.
   * @param members the LeaderElected wrappers, which report health because a standby has no running
   *   instance
   */
  async ports(
    spec: ClusterSpec,
    { serving, ca, caBundle = ca.cert }: PlanePki,
    options: MonitoringOptions,
    members: readonly Component[],
    transport: (user: string) => ApiTransport,
  ): Promise<Component[]> {
    if (!options.servesComponentMetrics || !serving || !isAddonEnabled(spec, "metrics-endpoints"))
      return [];
    const { MetricsPort } = await import("../../components/serving/metrics-port.ts");
    const hosts = [...new Set(["127.0.0.1", podFacingAddress(options) ?? "127.0.0.1"])];
    const hasArguments = spec.schedulerArgs?.length || spec.controllerManagerArgs?.length;
    const settings = hasArguments
      ? await (await import("../spec/port-arguments.ts")).portSettingsOf(spec, options)
      : undefined;
    return Array.from(this.#current.keys(), (name) => {
      const member = members.find((m) => m.name === name)!;
      const source = () => this.#current.get(name)!.metrics;
      const component = {
        notReady: () => member.notReady(),
        metrics: () => source().text(),
        resourceMetrics: () => source().resourcesText?.(),
        nativeHistograms: () => source().native,
      };
      return new MetricsPort({
        name,
        component,
        componentInfo: () => this.#current.get(name)!.described,
        hosts,
        port: metricsPorts[name],
        serving,
        settings: settings?.[name],
        clientCa: caBundle,
        transport: transport(`system:${name}`),
      });
    });
  }
}
