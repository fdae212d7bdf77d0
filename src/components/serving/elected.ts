// What the controller manager and the scheduler have in common: a client, an election and a port.

import type { ComponentInfo } from "../../api/features/z-pages.ts";
import { bool, choice, text } from "../../api/options/option.ts";
import { type Settings, settingsOf } from "../../api/options/settings.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { type KubernetesVersion, minorOf, userAgentOf } from "../../api/version.ts";
import { HttpTransport, type RestConfig } from "../../client/http.ts";
import { checkElectionTiming } from "../../client/leaderelection.ts";
import { ServiceAccountTransports } from "../../client/service-account.ts";
import { electionOptions } from "../../client/settings.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Component } from "../../platform/component.ts";
import { logger } from "../../platform/log.ts";
import type { MetricSource } from "../../rpc/prometheus/scrape.ts";
import type { clientFlags } from "../model/client-flags.ts";
import type { ResolvedFlags } from "../model/definition.ts";
import { announceCluster, findServer } from "../model/server-config.ts";
import { type PortDefaults, type secureFlags, serveSecurePort } from "./secure-port.ts";

const electionFlags = {
  "leader-elect": bool(true, "use leader election, so that only one replica is active"),
  "leader-elect-lease-duration": electionOptions.leaseDuration,
  "leader-elect-renew-deadline": electionOptions.renewDeadline,
  "leader-elect-retry-period": electionOptions.retryPeriod,
  "leader-elect-resource-lock": choice(["leases"], "leases", "resource that holds the lock"),
  "leader-elect-resource-namespace": text(
    "NAMESPACE",
    "kube-system",
    "namespace of the leader election Lease",
  ),
};

export const leaderFlags = (lease: string) => ({
  ...electionFlags,
  "leader-elect-resource-name": text("NAME", lease, "name of the leader election Lease"),
});

type ElectedFlags = typeof clientFlags &
  ReturnType<typeof leaderFlags> &
  ReturnType<typeof secureFlags>;

export interface MetricsProvider extends Component {
  readonly name: "kube-controller-manager" | "kube-scheduler";
  readonly metrics: MetricSource & { resourcesText?(): string };
  readonly described: ComponentInfo;
}

export interface ApiClients {
  /** As the kubeconfig's user. */
  transport: ApiTransport;
  /** As a ServiceAccount of kube-system. */
  transportAs(account: string): ApiTransport;
}

/** Where the component runs. A command has only `resources`. */
export interface ElectedHost {
  /** Gets what `open` opens. The host disposes of it after the component has stopped. */
  resources: AsyncDisposableStack;
  /** Returns clients that call the kubeconfig's server in this process, if it runs here. */
  inProcess?(config: RestConfig): ApiClients | undefined;
  portDefaults?: Omit<PortDefaults, "inProcess">;
  /** Replaces the health of the latest instance, for a host that outlasts its terms as leader. */
  notReady?(): string | undefined;
}

/** Its host runs the election, because losing one ends a command, but not a cluster. */
export interface ElectedComponent {
  transport: ApiTransport;
  /** Undefined with --leader-elect=false. */
  lease: { namespace: string; name: string; timing: Settings<typeof electionOptions> } | undefined;
  /** Returns an instance for one term, not yet started. */
  create(): MetricsProvider;
}

/** A component that is newer than its API server waits forever for the resources that this lacks. */
async function warnOfOlderServer(
  name: string,
  transport: ApiTransport,
  version: KubernetesVersion,
): Promise<void> {
  // The informers report a server that does not answer.
  const info = await transport.raw("/version").catch(() => undefined);
  const { minor, emulationMinor } = (info ?? {}) as { minor?: string; emulationMinor?: string };
  const served = Number.parseInt(emulationMinor ?? minor ?? "", 10);
  if (served < minorOf(version))
    logger(name).warn(
      `The API server is Kubernetes 1.${served}, and may lack resources of ${version} that ${name} waits for: pass --kubernetes-version 1.${served}`,
    );
}

export async function connect(
  name: MetricsProvider["name"],
  { kubeconfig, master }: Settings<typeof clientFlags>,
  version: KubernetesVersion,
  host: ElectedHost,
): Promise<ApiClients & { config: RestConfig }> {
  const server = await findServer({ kubeconfig, master });
  const { config } = server;
  const direct = host.inProcess?.(config);
  if (direct) return { ...direct, config };
  announceCluster(server);
  const transport = new HttpTransport(config, {
    userAgent: userAgentOf(name, version),
    bigInts: true,
    stripManagedFields: true,
  });
  void warnOfOlderServer(name, transport, version);
  const accounts = new ServiceAccountTransports(config, transport, version);
  host.resources.defer(() => {
    accounts.close();
    transport.close();
  });
  return { config, transport, transportAs: (account) => accounts.forServiceAccount(account) };
}

function leaseOf(values: Settings<ElectedFlags>): ElectedComponent["lease"] {
  if (!values["leader-elect"]) return undefined;
  try {
    return {
      namespace: values["leader-elect-resource-namespace"],
      name: values["leader-elect-resource-name"],
      timing: checkElectionTiming(settingsOf(electionOptions, values)),
    };
  } catch (error) {
    throw new UsageError(`--leader-elect-…: ${(error as Error).message}`);
  }
}

/** Serves the component's port. */
export async function openElected(
  { values, texts }: ResolvedFlags<ElectedFlags>,
  host: ElectedHost,
  transport: ApiTransport,
  create: () => MetricsProvider,
): Promise<ElectedComponent> {
  const lease = leaseOf(values);
  // An invalid configuration has to fail now, and not after an election.
  let latest = create();
  const unused = [latest];
  const served = {
    transport,
    componentInfo: () => ({ ...latest.described, flags: () => texts }),
    component: {
      // A standby counts as ready.
      notReady: host.notReady ?? (() => (lease ? latest.apiProblem?.() : latest.notReady())),
      metrics: () => latest.metrics.text(),
      resourceMetrics: () => latest.metrics.resourcesText?.(),
      nativeHistograms: () => latest.metrics.native,
    },
  };
  const defaults: PortDefaults = {
    ...host.portDefaults,
    inProcess: (config) => host.inProcess?.(config)?.transport,
  };
  host.resources.use(await serveSecurePort(latest.name, values, served, defaults));
  return {
    transport,
    lease,
    create() {
      latest = unused.pop() ?? create();
      return latest;
    },
  };
}
