// Starts the API server, the controller manager and the scheduler from the arguments of their
// manifests. They call each other in the process wherever no client can tell.

import { X509Certificate } from "node:crypto";
import { metricsPorts } from "../../api/rules/metrics-ports.ts";
import { serviceUnavailable } from "../../api/status.ts";
import { userAgentOf } from "../../api/version.ts";
import type { ApiServer } from "../../apiserver/mod.ts";
import type { StoreClient } from "../../client/etcd.ts";
import { forwardingTransport } from "../../client/forwarding.ts";
import { HttpTransport, type RestConfig } from "../../client/http.ts";
import { loadKubeconfig } from "../../client/kubeconfig.ts";
import { checkElectionTiming } from "../../client/leaderelection.ts";
import { ensureServiceAccount, ServiceAccountTransports } from "../../client/service-account.ts";
import { electionOptions } from "../../client/settings.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { backgroundComponent, type Component } from "../../platform/component.ts";
import type { ComponentGroup } from "../../platform/component-group.ts";
import { findIssuer } from "../../platform/crypto/certificate.ts";
import { logger } from "../../platform/log.ts";
import { findKeyPair } from "../certificates/pki.ts";
import type { PlanePki } from "../certificates/plane-pki.ts";
import { apiServerFlags } from "../components/apiserver/flags.ts";
import { controllerManagerFlags } from "../components/controller-manager.ts";
import { expandConfig } from "../components/model/arguments.ts";
import { schedulerFlags } from "../components/scheduler.ts";
import { Arguments, flagOf } from "../kubeadm/command-line.ts";
import { isExemptAfterConversion } from "../kubeadm/exemption.ts";
import { kubeconfigOf } from "../kubeadm/flags.ts";
import { NO_METRICS_API } from "../kubeadm/manifests.ts";
import type { ControlPlaneHost } from "../kubeadm/node.ts";
import { describeHosts, isWildcard } from "../model/bind-address.ts";
import { hasIPv6 } from "../model/dual-stack.ts";
import type { ClusterSpec } from "../model/spec.ts";
import { versionOf } from "../model/upgrade.ts";
import {
  type ControlPlaneOptions,
  calicoControllersOf,
  controllersOf,
  createApiServer,
  schedulerOf,
  type Transports,
} from "./control-plane.ts";
import { LeaderElected } from "./leader-elected.ts";
import type { ManifestArguments } from "./manifest-arguments.ts";
import { type MetricsProvider, Monitoring } from "./monitoring.ts";

const ACCOUNT_PREFIX = "system:serviceaccount:kube-system:";

export interface ManifestContext {
  host: ControlPlaneHost;
  /** The cluster's own keys, for the flags that a manifest leaves out. */
  pki: PlanePki;
  options: ControlPlaneOptions & { dataDir: string; electionIdentity: string };
  /** Set while the built-in API server runs. */
  server?: BuiltInApiServer | undefined;
}

interface BuiltInApiServer {
  api: ApiServer;
  /** The CAs of its clients. */
  clientCa: string;
  /** Requests in the process would pass the audit log by. */
  isAudited: boolean;
}

/** The spec without its arguments, which the manifests have. */
const specOf = ({ host }: ManifestContext): ClusterSpec => ({
  ...host.cluster,
  apiServerArgs: undefined,
  controllerManagerArgs: undefined,
  schedulerArgs: undefined,
});

/** Each request goes to the API server that runs at that moment. */
const inProcess =
  (context: ManifestContext): Transports =>
  (name, ...groups) =>
    forwardingTransport(() => {
      if (!context.server) throw serviceUnavailable("the API server is not running");
      return context.server.api.transport({ name, groups: [...groups, "system:authenticated"] });
    });

function takeApiServerPki(args: ManifestArguments, own: PlanePki): PlanePki {
  const publicKeys = [
    own.serviceAccountKeys.publicKey,
    ...args.takeFiles("service-account-key-file"),
  ];
  const proxyClient = args.takeCertificate(
    "proxy-client-cert-file",
    "proxy-client-key-file",
    own.frontProxy?.client,
  );
  const proxyCa = args.takeFile("requestheader-client-ca-file") ?? own.frontProxy?.ca;
  return {
    ca: own.ca,
    caBundle: args.takeFile("client-ca-file") ?? own.caBundle,
    serviceAccountKeys: {
      privateKey:
        args.takeFile("service-account-signing-key-file") ?? own.serviceAccountKeys.privateKey,
      publicKey: [...new Set(publicKeys)].join(""),
    },
    serving: args.takeCertificate("tls-cert-file", "tls-private-key-file", own.serving),
    kubeletClient: args.takeCertificate(
      "kubelet-client-certificate",
      "kubelet-client-key",
      own.kubeletClient,
    ),
    frontProxy: proxyCa && proxyClient ? { ca: proxyCa, client: proxyClient } : undefined,
  };
}

async function takeStore(
  args: ManifestArguments,
  builtIn: StoreClient | undefined,
  group: ComponentGroup,
): Promise<StoreClient> {
  const servers = args.take("etcd-servers") ?? "";
  if (builtIn && args.isUsual(`etcd-servers=${servers}`)) return builtIn;
  const { ExternalEtcd } = await import("./external-etcd.ts");
  const etcd = new ExternalEtcd({
    servers: servers.split(","),
    caFile: args.takePath("etcd-cafile"),
    certFile: args.takePath("etcd-certfile"),
    keyFile: args.takePath("etcd-keyfile"),
    prefix: "",
  });
  return (await group.start(etcd)).client();
}

/** @param store the cluster's own, unless etcd's manifest is gone or runs another etcd */
export async function startApiServer(
  args: ManifestArguments,
  context: ManifestContext,
  store: StoreClient | undefined,
  group: ComponentGroup,
): Promise<Component> {
  const { options } = context;
  const pki = takeApiServerPki(args, context.pki);
  const client = await takeStore(args, store, group);
  // It listens on each of the node's addresses anyway.
  args.drop((each) => flagOf(each) === "bind-address" && isWildcard(each.split("=")[1] ?? ""));
  const rest = args.forComponent(apiServerFlags, options.dataDir);
  const spec = { ...specOf(context), apiServerArgs: [NO_METRICS_API, ...rest] };
  const api = await createApiServer(spec, pki, client, {
    ...options,
    hasLocalPaths: true,
    policyExemption: isExemptAfterConversion,
  });
  await group.start(api);
  const isAudited = rest.some((argument) => flagOf(argument) === "audit-policy-file");
  context.server = { api, clientCa: pki.caBundle ?? pki.ca.cert, isAudited };
  group.adopt(
    backgroundComponent("in-process clients", async () => {
      context.server = undefined;
    }),
  );
  const hosts = describeHosts(options.listen.map(({ host }) => host));
  logger(api.name).info("Serving securely", { hosts, port: context.host.port });
  if (spec.network?.name === "calico") {
    const name = "calico-kube-controllers";
    const transport = inProcess(context);
    await group.start(
      new LeaderElected({
        name,
        lease: name,
        identity: options.electionIdentity,
        transport: transport(`system:${name}`),
        make: await calicoControllersOf(transport, options),
      }),
    );
  }
  return api;
}

type ElectedName = keyof typeof kubeconfigOf;

/** Whether the kubeconfig leads to this node's API server, as the component's usual user. */
function isUsualKubeconfig(
  { server, cert, impersonate }: RestConfig,
  name: ElectedName,
  { host }: ManifestContext,
  { clientCa }: BuiltInApiServer,
): boolean {
  const url = new URL(server);
  const isLocal = url.hostname.replace(/^\[|\]$/g, "") === host.address;
  if (!cert || impersonate || !isLocal || Number(url.port) !== host.port) return false;
  return new X509Certificate(cert).subject === `CN=system:${name}` && !!findIssuer(clientCa, cert);
}

async function connect(
  kubeconfig: string,
  name: ElectedName,
  context: ManifestContext,
  group: ComponentGroup,
): Promise<Transports> {
  const config = await loadKubeconfig(kubeconfig);
  const accountOf = (user: string): string | undefined =>
    user.startsWith(ACCOUNT_PREFIX) ? user.slice(ACCOUNT_PREFIX.length) : undefined;
  // As upstream, a controller has its ServiceAccount before it has anything to write.
  const create = (api: ApiTransport, account: string): void =>
    void ensureServiceAccount(api, "kube-system", account).catch((err: unknown) =>
      logger(name).warn("Failed to create a ServiceAccount", { account, err }),
    );
  const { server } = context;
  if (server && !server.isAudited && isUsualKubeconfig(config, name, context, server)) {
    const transport = inProcess(context);
    return (user, ...groups) => {
      const account = accountOf(user);
      if (account) create(transport(`system:${name}`), account);
      return transport(user, ...groups);
    };
  }
  const version = versionOf(context.host.cluster);
  const own = new HttpTransport(config, {
    userAgent: userAgentOf(name, version),
    bigInts: true,
    stripManagedFields: true,
  });
  const accounts = new ServiceAccountTransports(config, own, version);
  group.adopt(
    backgroundComponent("API clients", async () => {
      accounts.close();
      own.close();
    }),
  );
  return (user): ApiTransport => {
    const account = accountOf(user);
    if (!account) return own;
    create(own, account);
    return accounts.forServiceAccount(account);
  };
}

/** What the controller manager and the scheduler take from their arguments alike. */
function takeCommonFlags(args: Arguments, name: ElectedName, { host, options }: ManifestContext) {
  const timing = Object.entries(electionOptions).flatMap(([key, option]) => {
    const text = args.take(option.flag!);
    return text === undefined ? [] : [[key, option.parse(text)] as const];
  });
  const address = args.take("bind-address") ?? "0.0.0.0";
  return {
    election: {
      lease: args.take("leader-elect-resource-name") ?? name,
      identity: args.take("leader-elect") === "false" ? undefined : options.electionIdentity,
      timing: checkElectionTiming(Object.fromEntries(timing)),
    },
    metricsAddress: {
      host: isWildcard(address) && hasIPv6(host.cluster) ? "::" : address,
      port: args.takeInteger("secure-port") ?? metricsPorts[name],
    },
  };
}

interface ElectedParts {
  name: ElectedName;
  common: ReturnType<typeof takeCommonFlags>;
  spec: ClusterSpec;
  pki: PlanePki;
  transport: Transports;
  make(): MetricsProvider;
}

async function startElected(
  { name, common, spec, pki, transport, make }: ElectedParts,
  context: ManifestContext,
  group: ComponentGroup,
): Promise<Component> {
  const monitoring = new Monitoring();
  const tracked = monitoring.track(make);
  // An invalid configuration has to fail this start, and not the election.
  const instances = [tracked()];
  const elected = new LeaderElected({
    name,
    ...common.election,
    transport: transport(`system:${name}`),
    make: () => instances.pop() ?? tracked(),
  });
  logger(name).info("Starting", { leaderElection: common.election.identity !== undefined });
  await group.start(elected);
  const colocated = context.server?.api.colocatedComponents ?? [];
  colocated.push(elected);
  group.adopt(
    backgroundComponent("component status", async () => {
      colocated.splice(colocated.indexOf(elected), 1);
    }),
  );
  const { metricsAddress } = common;
  const options = { ...context.options, hasLocalPaths: true, metricsAddress };
  const ports = await monitoring.ports(
    { ...spec, disable: [] },
    pki,
    options,
    [elected],
    transport,
  );
  if (metricsAddress.port > 0) await group.startTogether(ports);
  return elected;
}

export async function startControllerManager(
  args: ManifestArguments,
  context: ManifestContext,
  group: ComponentGroup,
): Promise<Component> {
  const name = "kube-controller-manager";
  const { pki: own, options } = context;
  const common = takeCommonFlags(args, name, context);
  const signer = args.takeKeyPair("cluster-signing-cert-file", "cluster-signing-key-file");
  const tokenKey = args.takeFile("service-account-private-key-file");
  const pki: PlanePki = {
    ca: signer ? (findKeyPair(signer.cert, signer.key) ?? signer) : own.ca,
    caBundle: args.takeFile("root-ca-file") ?? own.caBundle,
    serviceAccountKeys: { ...own.serviceAccountKeys, ...(tokenKey && { privateKey: tokenKey }) },
    serving: args.takeCertificate("tls-cert-file", "tls-private-key-file", own.serving),
  };
  const kubeconfig = args.takePath("kubeconfig") ?? kubeconfigOf[name];
  const transport = await connect(kubeconfig, name, context, group);
  const controllerManagerArgs = args.forComponent(controllerManagerFlags, options.dataDir);
  const spec = { ...specOf(context), controllerManagerArgs };
  const make = await controllersOf(spec, pki, transport, {
    ...options,
    // The components have pods, and so ordinary endpoints.
    controllerOptions: { ...options.controllerOptions, components: [] },
  });
  return startElected({ name, common, spec, pki, transport, make }, context, group);
}

export async function startScheduler(
  args: ManifestArguments,
  context: ManifestContext,
  group: ComponentGroup,
): Promise<Component> {
  const name = "kube-scheduler";
  const { pki: own, options } = context;
  const serving = args.takeCertificate("tls-cert-file", "tls-private-key-file", own.serving);
  const schedulerArgs = args.forComponent(schedulerFlags, options.dataDir);
  const config = schedulerArgs.filter((argument) => flagOf(argument) === "config");
  const fromFile = await expandConfig(schedulerFlags, config, undefined, () => {});
  // As upstream, the file's kubeconfig replaces the flag's, and other flags replace its fields.
  const fileArgs = new Arguments(fromFile);
  const inFile = fileArgs.take("kubeconfig");
  const kubeconfig = inFile ? args.pathOf(inFile) : args.takePath("kubeconfig");
  const common = takeCommonFlags(new Arguments([...fileArgs.rest, ...args.rest]), name, context);
  const transport = await connect(kubeconfig ?? kubeconfigOf[name], name, context, group);
  const spec = { ...specOf(context), schedulerArgs };
  const make = await schedulerOf(spec, transport, { ...options, hasLocalPaths: true });
  const pki = { ...own, serving };
  return startElected({ name, common, spec, pki, transport, make }, context, group);
}
