// kube-apiserver's settings, with upstream's defaults.
import { controlPlaneGatesOption, kubernetesVersion } from "../../api/features/option.ts";
import {
  bool,
  choice,
  duration,
  integer,
  list,
  type Option,
  text,
} from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import { tlsOptions } from "../../api/options/tls.ts";
import { runtimeConfig } from "./runtime-config.ts";

/** Gives an option the name of upstream's flag. */
const withFlag = <T>(flag: string, option: Option<T>): Option<T> => ({ ...option, flag });

const portRange: Option<{ from: number; to: number }> = {
  placeholder: "FROM-TO",
  fallback: { from: 30_000, to: 32_767 },
  help: "port range for NodePort Services, inclusive",
  show: ({ from, to }) => `${from}-${to}`,
  isUnsetIfEmpty: true,
  parse: (s) => {
    const m = /^(\d+)([-+])(\d+)$/.exec(s);
    const from = Number(m?.[1]);
    const to = m?.[2] === "+" ? from + Number(m[3]) : Number(m?.[3]);
    if (!m || from < 1 || to > 65_535 || to < from)
      throw new Error('must be a range of ports such as "30000-32767"');
    return { from, to };
  },
};

const goawayChance: Option<number> = {
  placeholder: "SHARE",
  fallback: 0,
  help: "fraction of HTTP/2 requests, up to 0.02, that get a GOAWAY so that clients reconnect through a load balancer; 0 disables it",
  parse: (s) => {
    const n = Number(s);
    if (s.trim() === "" || !(n >= 0 && n <= 0.02))
      throw new Error("must be a number from 0 to 0.02");
    return n;
  },
};

const modes = ["Node", "RBAC", "AlwaysAllow", "AlwaysDeny", "ABAC", "Webhook"] as const;
export type AuthorizationMode = (typeof modes)[number];

function modeNamed(name: string): AuthorizationMode {
  const mode = modes.find((known) => known === name);
  if (!mode) throw new Error(`${JSON.stringify(name)} must be one of ${modes.join(", ")}`);
  return mode;
}

function withoutRepeats(given: readonly AuthorizationMode[]): readonly AuthorizationMode[] {
  const repeated = given.find((mode, i) => given.indexOf(mode) < i);
  if (repeated) throw new Error(`${JSON.stringify(repeated)} is specified more than once`);
  return given;
}

const authorizationModes: Option<readonly AuthorizationMode[]> = {
  placeholder: "MODES",
  fallback: ["Node", "RBAC"],
  help: `ordered list of authorizers: ${modes.join(", ")}`,
  show: (given) => given.join(),
  isUnsetIfEmpty: true,
  merge: (before, next) => withoutRepeats([...before, ...next]),
  parse: (s) => {
    const given = s.split(",").filter((x) => x !== "");
    if (given.length === 0) throw new Error("at least one mode must be passed");
    return withoutRepeats(given.map(modeNamed));
  },
};

const requestTimeout = duration(60_000, "timeout of requests other than watches, logs and streams");

const hstsDirectives: Option<readonly string[]> = {
  ...list(
    "DIRECTIVES",
    [],
    "directives of a Strict-Transport-Security header, such as max-age=31536000,includeSubDomains",
  ),
  isUnsetIfEmpty: true,
  parse(s) {
    const directives = s.split(",");
    if (!directives.every((d) => /^(max-age=\d+|includeSubDomains|preload)$/.test(d)))
      throw new Error("allowed values: max-age=SECONDS, includeSubDomains, preload");
    return directives;
  },
};

const tokenLifetime: Option<number> = {
  ...duration(
    0,
    "maximum lifetime of a requested service account token, at least 10m; 0 for no limit",
  ),
  parse(s) {
    const ms = duration(0, "").parse(s);
    if (ms > 0 && ms < 600_000)
      throw new Error("must be at least 10m, the shortest lifetime of a token");
    return ms;
  },
};

const jwksUri: Option<string> = {
  ...text(
    "URL",
    "",
    "the jwks_uri of the OpenID discovery document; by default this server's /openid/v1/jwks",
  ),
  isUnsetIfEmpty: true,
  parse(s) {
    if (!URL.canParse(s) || new URL(s).protocol !== "https:")
      throw new Error("must be an https URL");
    return s;
  },
};

const addressTypes = ["InternalIP", "Hostname", "InternalDNS", "ExternalIP", "ExternalDNS"];

const preferredAddressTypes: Option<readonly string[]> = {
  ...list("TYPES", addressTypes, "node address types at which to reach a kubelet, in order"),
  isUnsetIfEmpty: true,
  parse(text) {
    const types = text.split(",");
    const unknown = types.find((type) => !addressTypes.includes(type));
    // Upstream takes any name, and deployers still list LegacyHostIP.
    if (types.every((type) => !addressTypes.includes(type)))
      throw new Error(`${JSON.stringify(unknown)} must be one of ${addressTypes.join(", ")}`);
    return types;
  },
};

const seconds = (fallback: number, help: string): Option<number> =>
  integer("SECONDS", fallback, help, [1, 2_000_000]);

export const apiServerOptions = {
  kubernetesVersion,
  featureGates: controlPlaneGatesOption,
  runtimeConfig,
  authorizationModes: withFlag("authorization-mode", authorizationModes),
  compactionInterval: withFlag(
    "etcd-compaction-interval",
    duration(300_000, "interval between etcd compactions; 0 disables compaction by this server"),
  ),
  healthcheckTimeout: withFlag(
    "etcd-healthcheck-timeout",
    duration(2_000, "timeout of the etcd check in /livez and /healthz"),
  ),
  readycheckTimeout: withFlag(
    "etcd-readycheck-timeout",
    duration(2_000, "timeout of the etcd check in /readyz"),
  ),
  countPeriod: withFlag(
    "etcd-count-metric-poll-period",
    duration(60_000, "maximum age of the object counts in /metrics; 0 disables the counts"),
  ),
  sizeInterval: withFlag(
    "etcd-db-metric-poll-interval",
    duration(30_000, "interval between polls of the etcd database size; 0 disables polling"),
  ),
  leaseReuse: withFlag(
    "lease-reuse-duration-seconds",
    integer(
      "N",
      60,
      "seconds for which an etcd lease is reused for objects with a TTL",
      [0, 86_400],
    ),
  ),
  endpointReconciler: withFlag(
    "endpoint-reconciler-type",
    choice(
      ["lease", "master-count", "none"],
      "lease",
      "how the endpoints of the kubernetes Service are maintained: from the API servers' leases, or not at all; master-count also uses leases",
    ),
  ),
  nodePorts: withFlag("service-node-port-range", portRange),
  notReadyToleration: withFlag(
    "default-not-ready-toleration-seconds",
    integer(
      "N",
      300,
      "tolerationSeconds for the not-ready:NoExecute taint, added to pods that have no such toleration",
      [-(2 ** 31), 2 ** 31],
    ),
  ),
  unreachableToleration: withFlag(
    "default-unreachable-toleration-seconds",
    integer(
      "N",
      300,
      "tolerationSeconds for the unreachable:NoExecute taint, added to pods that have no such toleration",
      [-(2 ** 31), 2 ** 31],
    ),
  ),
  fairness: withFlag(
    "enable-priority-and-fairness",
    bool(
      true,
      "enable API Priority and Fairness, configured by FlowSchemas and PriorityLevelConfigurations",
    ),
  ),
  maxRequestsInFlight: withFlag(
    "max-requests-inflight",
    integer(
      "N",
      400,
      "maximum number of concurrent read-only requests; 0 for no limit",
      [0, 1_000_000],
    ),
  ),
  maxMutatingRequestsInFlight: withFlag(
    "max-mutating-requests-inflight",
    integer(
      "N",
      200,
      "maximum number of concurrent mutating requests; 0 for no limit",
      [0, 1_000_000],
    ),
  ),
  maxStreams: withFlag(
    "http2-max-streams-per-connection",
    integer(
      "N",
      0,
      "maximum number of concurrent streams per HTTP/2 connection; 0 means 100",
      [0, 1_000_000],
    ),
  ),
  goawayChance,
  corsAllowedOrigins: list(
    "REGEXPS",
    [],
    "origins whose pages may call the REST and gRPC-Web APIs, such as ^http://localhost:5173$",
  ),
  ...tlsOptions,
  strictTransportSecurityDirectives: hstsDirectives,
  serviceAccountMaxTokenExpiration: tokenLifetime,
  serviceAccountExtendTokenExpiration: bool(
    true,
    "keep a pod's default token valid for up to a year while the pod exists, for programs that read it only once",
  ),
  serviceAccountJwksUri: jwksUri,
  eventTtl: duration(3_600_000, "how long to keep Events; 0 keeps them forever"),
  minRequestTimeout: integer(
    "SECONDS",
    1800,
    "a watch without a timeout ends after one to two times this many seconds",
    [1, 1_000_000],
  ),
  grpcExecThroughProxy: bool(
    false,
    "allow the gRPC methods Pods/Run and Pods/Exec with the credentials of an HTTP proxy, such as kubectl proxy",
  ),
  grpcSecretsThroughProxy: bool(
    false,
    "allow gRPC calls on Secrets and ServiceAccount tokens with the credentials of an HTTP proxy, such as kubectl proxy",
  ),
  /** As upstream, 0 selects the default. */
  requestTimeout: {
    ...requestTimeout,
    parse: (s: string) => requestTimeout.parse(s) || requestTimeout.fallback,
  },
  allowPrivileged: bool(true, "allow privileged containers"),
  kubeletPreferredAddressTypes: preferredAddressTypes,
  enableAggregatorRouting: bool(
    true,
    "reach webhooks and aggregated API servers at their endpoints; false uses their cluster IPs",
  ),
  aggregatorRejectForwardingRedirect: bool(
    true,
    "refuse to pass a redirect of an aggregated API server on to the client",
  ),
  enableGarbageCollector: bool(
    true,
    "add the finalizers for orphan and foreground deletion; must match the controller manager's",
  ),
  deleteCollectionWorkers: integer(
    "N",
    16,
    "objects that one deletecollection request deletes at once; 0 means 1",
  ),
  externalHostname: text(
    "NAME",
    "",
    "host in the URLs that this server publishes (default: --advertise-address)",
  ),
  kubernetesServiceNodePort: integer(
    "N",
    0,
    "node port of the kubernetes Service; 0 makes it a ClusterIP Service",
    [0, 65_535],
  ),
  identityLeaseDurationSeconds: seconds(3600, "duration of this server's identity Lease"),
  identityLeaseRenewIntervalSeconds: seconds(10, "interval between renewals of that Lease"),
  serviceAccountLookup: bool(
    true,
    "accept a service account token from a Secret only while that Secret and account exist",
  ),
  shutdownSendRetryAfter: bool(
    false,
    "during shutdown, keep listening until requests have finished, and answer new ones with 429",
  ),
  shutdownWatchTerminationGracePeriod: duration(
    0,
    "period over which watches are closed during shutdown; 0 closes all at once",
  ),
  shutdownDelay: withFlag(
    "shutdown-delay-duration",
    duration(0, "how long to keep serving after a termination signal, while /readyz fails"),
  ),
};

/** The settings that the handlers of all resources read. */
export type RequestSettings = Pick<
  ApiServerSettings,
  | "kubeletPreferredAddressTypes"
  | "enableAggregatorRouting"
  | "aggregatorRejectForwardingRedirect"
  | "enableGarbageCollector"
  | "deleteCollectionWorkers"
>;

export type ApiServerSettings = Settings<typeof apiServerOptions>;
