// Every field of Calico 3.32's FelixConfiguration, grouped by whether kubun supports, rejects or
// ignores it.
import { net } from "./policies.ts";
import {
  clusterScopedCrd,
  flag,
  ignored,
  integer,
  intOrString,
  list,
  mapOf,
  object,
  type Schema,
  text,
  unsupported,
} from "./schema.ts";

const words = (all: string): string[] => all.split(/\s+/);

const port = integer(1, 65_535);
/**
 * A CIDR or a single IP address. Objects exported from older Calico versions use "" to match any
 * address.
 */
const network = text({ pattern: "^([0-9a-fA-F.:]+(/[0-9]{1,3})?)?$", maxLength: 49 });
const ports = list(
  object(
    { protocol: text({ enum: ["TCP", "UDP", "tcp", "udp"], default: "TCP" }), port, net: network },
    { required: ["port"] },
  ),
);
/** An MTU. 0 means that it is derived from the node's interface. */
const mtu: Schema = { ...integer(0, 65_535), anyOf: [{ maximum: 0 }, { minimum: 576 }] };

const metricsTls = text({
  description: "kubun cannot serve Felix's metrics over TLS, so it serves none while this is set.",
});

const supported = {
  prometheusMetricsCAFile: metricsTls,
  prometheusMetricsCertFile: metricsTls,
  failsafeInboundHostPorts: ports,
  failsafeOutboundHostPorts: ports,
  defaultEndpointToHostAction: text({ pattern: "^(?i)(Drop|Accept|Return)?$" }),
  allowIPIPPacketsFromWorkloads: flag,
  allowVXLANPacketsFromWorkloads: flag,
  externalNodesList: list(net),
  serviceLoopPrevention: text({ pattern: "^(?i)(Drop|Reject|Disabled)?$" }),
  natOutgoingAddress: text({ pattern: "^[0-9]+(\\.[0-9]+){3}$" }),
  natOutgoingExclusions: text({ enum: ["IPPoolsOnly", "IPPoolsAndHostIPs"] }),
  natPortRange: intOrString("^[0-9]{1,5}(:[0-9]{1,5})?$"),
  vxlanPort: port,
  vxlanVNI: integer(1, 0xffffff),
  vxlanMTU: mtu,
  vxlanMTUV6: mtu,
  ipipMTU: mtu,
};

const wireguard = {
  wireguardEnabled: flag,
  wireguardEnabledV6: flag,
  wireguardListeningPort: port,
  wireguardListeningPortV6: port,
  wireguardMTU: mtu,
  wireguardMTUV6: mtu,
  wireguardRoutingRulePriority: integer(1, 32_765),
  wireguardKeepAlive: text({ pattern: "^([0-9]+(\\.[0-9]+)?(ms|s|m|h))*$" }),
  wireguardHostEncryptionEnabled: unsupported("WireGuard between hosts", flag, false),
  ...ignored(text(), "wireguardInterfaceName", "wireguardInterfaceNameV6"),
  ...ignored(flag, "wireguardThreadingEnabled"),
};

const flowLogs = {
  ...ignored(text(), "flowLogsFlushInterval", "flowLogsGoldmaneServer"),
  ...ignored(text({ enum: ["Disabled", "Enabled"] }), "flowLogsLocalReporter"),
  ...ignored(text({ enum: ["None", "Continuous"] }), "flowLogsPolicyEvaluationMode"),
  ...ignored(flag, "flowLogsCollectorDebugTrace"),
};

/** These fields decide which traffic passes or where it goes, so ignoring them would be unsafe. */
const rejected = {
  awsSrcDstCheck: unsupported(
    "changing the source/destination check of AWS instances",
    text(),
    "DoNothing",
  ),
  bpfEnabled: unsupported("the eBPF data plane", flag, false),
  deviceRouteSourceAddress: unsupported("a source address for routes to pods", text(), ""),
  deviceRouteSourceAddressIPv6: unsupported("a source address for routes to pods", text(), ""),
  disableConntrackInvalidCheck: unsupported(
    "passing packets that conntrack finds invalid",
    flag,
    false,
  ),
  floatingIPs: unsupported("floating IPs", text(), "Disabled"),
  interfacePrefix: unsupported("other names for pod interfaces", text(), "cali", ""),
  ipForwarding: unsupported("nodes without IP forwarding", text(), "Enabled"),
  iptablesFilterDenyAction: unsupported("rejecting denied packets", text(), "Drop", ""),
  iptablesNATOutgoingInterfaceFilter: unsupported(
    "limiting outgoing NAT to some interfaces",
    text(),
    "",
  ),
  istioAmbientMode: unsupported("Istio's ambient mode", text(), "Disabled"),
  nftablesFilterDenyAction: unsupported("rejecting denied packets", text(), "Drop", ""),
  nodeSelector: unsupported(
    "selecting nodes by label (name the FelixConfiguration node.NAME instead)",
    text(),
    "",
  ),
  programClusterRoutes: unsupported("routes to other nodes without BGP", text(), "Disabled"),
  routeSource: unsupported("routes without Calico IPAM", text(), "CalicoIPAM", ""),
  routeSyncDisabled: unsupported("leaving routes to another program", flag, false),
  useInternalDataplaneDriver: unsupported("external data plane drivers", flag, true),
  workloadSourceSpoofing: unsupported(
    "pods that send from other addresses",
    text(),
    "Disabled",
    "",
  ),
};

const range = object({ min: integer(), max: integer() });

const tuning = {
  ...ignored(
    flag,
    ...words(`bpfConnectTimeLoadBalancingEnabled bpfDisableUnprivileged bpfHostConntrackBypass
    bpfKubeProxyIptablesCleanupEnabled bpfPolicyDebugEnabled debugDisableLogDropping
    endpointReportingEnabled genericXDPEnabled healthEnabled ipipEnabled ipv6Support
    prometheusGoMetricsEnabled prometheusMetricsEnabled prometheusProcessMetricsEnabled
    prometheusWireGuardMetricsEnabled removeExternalRoutes requireMTUFile sidecarAccelerationEnabled
    usageReportingEnabled vxlanEnabled xdpEnabled`),
  ),
  ...ignored(
    integer(),
    ...words(`bpfExportBufferSizeMB bpfExtToServiceConnmark bpfKubeProxyHealthzPort
    bpfMaglevMaxEndpointsPerService bpfMaglevMaxServices bpfMapSizeConntrack
    bpfMapSizeConntrackCleanupQueue bpfMapSizeIPSets bpfMapSizeIfState bpfMapSizeNATAffinity
    bpfMapSizeNATBackend bpfMapSizeNATFrontend bpfMapSizePerCpuConntrack bpfMapSizeRoute debugPort
    deviceRouteProtocol goGCThreshold goMaxProcs goMemoryLimitMB healthPort iptablesMarkMask
    ipv4ElevatedRoutePriority ipv4NormalRoutePriority ipv6ElevatedRoutePriority ipv6NormalRoutePriority
    logActionRateLimitBurst maxIpsetSize metadataPort nftablesMarkMask prometheusMetricsPort`),
  ),
  ...ignored(
    text(),
    ...words(`bpfAttachType bpfCTLBLogFilter bpfConnectTimeLoadBalancing bpfConntrackLogLevel bpfConntrackMode
    bpfDataIfacePattern bpfDisableGROForIfaces bpfEnforceRPF bpfExternalServiceMode
    bpfHostNetworkedNATWithoutCTLB bpfJITHardening bpfKubeProxyMinSyncPeriod bpfL3IfacePattern
    bpfLogLevel bpfMapSizeConntrackScaling bpfProfiling bpfRedirectToPeer cgroupV2Path chainInsertMode
    dataplaneDriver dataplaneWatchdogTimeout debugHost debugMemoryProfilePath
    debugSimulateCalcGraphHangAfter debugSimulateDataplaneApplyDelay debugSimulateDataplaneHangAfter
    endpointReportingDelay endpointStatusPathPrefix featureDetectOverride featureGates healthHost
    interfaceExclude interfaceRefreshInterval ipsetsRefreshInterval iptablesBackend
    iptablesFilterAllowAction iptablesLockProbeInterval iptablesMangleAllowAction
    iptablesPostWriteCheckInterval iptablesRefreshInterval liveMigrationRouteConvergenceTime
    logActionRateLimit logDebugFilenameRegex logFilePath logPrefix logSeverityFile logSeverityScreen
    logSeveritySys metadataAddr mtuIfacePattern netlinkTimeout nftablesFilterAllowAction
    nftablesMangleAllowAction nftablesMode nftablesRefreshInterval openstackRegion policySyncPathPrefix
    prometheusMetricsClientAuth prometheusMetricsHost
    prometheusMetricsKeyFile reportingInterval reportingTTL routeRefreshInterval
    usageReportingInitialDelay usageReportingInterval windowsManageFirewallRules xdpRefreshInterval`),
  ),
  ...ignored(
    list(text()),
    "bpfDSROptoutCIDRs",
    "bpfExcludeCIDRsFromNAT",
    "bpfForceTrackPacketsFromIfaces",
  ),
  ...ignored(mapOf(text()), "bpfConntrackTimeouts", "bpfLogFilters"),
  ...ignored(intOrString("^.*"), "bpfPSNATPorts", "istioDSCPMark"),
  ...ignored(list(intOrString("^.*")), "kubeNodePortRanges"),
  ...ignored(list(object({ name: text(), timeout: text() })), "healthTimeoutOverrides"),
  ...ignored(range, "routeTableRange"),
  ...ignored(list(range), "routeTableRanges"),
};

export const felixFields: Readonly<Record<string, Schema>> = {
  ...supported,
  ...wireguard,
  ...flowLogs,
  ...rejected,
  ...tuning,
};

export const felixDefinition = clusterScopedCrd("FelixConfiguration", object(felixFields), {
  optionalSpec: true,
});
