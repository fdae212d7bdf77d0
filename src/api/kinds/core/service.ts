import type { FeatureGates } from "../../features/gates.ts";
import type * as core from "../../gen/core/v1.ts";
import { dns1123Label, dns1123Subdomain, qualifiedName } from "../../names.ts";
import {
  age,
  ageColumn,
  joinOrNone,
  keyCount,
  loadBalancerAddresses,
  name,
  nameColumn,
  text,
  wide,
} from "../../printers/column.ts";
import { selectorFromSet } from "../../rules/selectors.ts";
import { SOURCE_RANGES } from "../../rules/source-ranges.ts";
import { validateCIDR, validateEndpointIP } from "../../validation/addresses.ts";
import { validatePortNumOrName } from "../../validation/container.ts";
import type { Errors } from "../../validation/errors.ts";
import { INGRESS_FIELD, validateLoadBalancerStatus } from "../../validation/load-balancer.ts";
import { validateLabels } from "../../validation/meta.ts";
import { serviceNameErrors } from "../../validation/service-name.ts";
import { cidrWarnings, ipWarnings } from "../../warnings/addresses.ts";
import type { Rules } from "../model/kind.ts";
import { validateServiceAddresses, validateServiceAddressesUpdate } from "./service-addresses.ts";

function validatePorts(s: core.Service, errors: Errors): void {
  const list = s.spec.ports ?? [];
  const headless = s.spec.clusterIP === "None";
  if (list.length === 0 && !headless && s.spec.type !== "ExternalName")
    errors.required("spec.ports");
  const names = new Set<string>();
  const seenPorts = new Set<string>();
  const nodePorts = new Set<string>();
  list.forEach((p, i) => {
    const at = `spec.ports[${i}]`;
    if (!p.name && list.length > 1) errors.required(`${at}.name`);
    if (p.name) {
      errors.invalidEach(`${at}.name`, p.name, dns1123Label(p.name));
      if (names.has(p.name)) errors.duplicate(`${at}.name`, p.name);
      names.add(p.name);
    }
    errors.checkPort(`${at}.port`, p.port);
    if (p.appProtocol !== undefined)
      errors.invalidEach(`${at}.appProtocol`, p.appProtocol, qualifiedName(p.appProtocol));
    if (p.targetPort !== undefined) validatePortNumOrName(p.targetPort, `${at}.targetPort`, errors);
    const key = `${p.protocol}/${p.port}`;
    if (seenPorts.has(key)) errors.duplicate(at, { protocol: p.protocol, port: p.port });
    seenPorts.add(key);
    if (!p.nodePort) return;
    if (s.spec.type === "ClusterIP")
      errors.forbidden(`${at}.nodePort`, "may not be used when `type` is 'ClusterIP'");
    if (nodePorts.has(`${p.protocol}/${p.nodePort}`))
      errors.duplicate(`${at}.nodePort`, p.nodePort);
    nodePorts.add(`${p.protocol}/${p.nodePort}`);
  });
}

const TOPOLOGY_HINTS = "service.kubernetes.io/topology-aware-hints";
const TOPOLOGY_MODE = "service.kubernetes.io/topology-mode";

/** Whether the Service accepts traffic from outside the cluster. */
export const isExternallyAccessible = ({ type, externalIPs }: core.ServiceSpec): boolean =>
  type === "NodePort" || type === "LoadBalancer" || (type === "ClusterIP" && !!externalIPs?.length);

export const needsHealthCheck = ({ type, externalTrafficPolicy }: core.ServiceSpec): boolean =>
  type === "LoadBalancer" && externalTrafficPolicy === "Local";

/** Validates loadBalancerSourceRanges, or its annotation if the field is not set. */
function validateSourceRanges({ metadata, spec }: core.Service, errors: Errors): void {
  const annotation = metadata.annotations?.[SOURCE_RANGES]?.trim();
  const ranges = spec.loadBalancerSourceRanges;
  if (!ranges?.length && annotation === undefined) return;
  // Upstream's error path uses the capitalized Go field name instead of the JSON name.
  const field = ranges?.length
    ? "spec.LoadBalancerSourceRanges"
    : `metadata.annotations[${SOURCE_RANGES}]`;
  if (spec.type !== "LoadBalancer")
    errors.forbidden(field, "may only be used when `type` is 'LoadBalancer'");
  if (ranges?.length)
    ranges.forEach((cidr, i) => validateCIDR(cidr.trim(), `${field}[${i}]`, errors));
  else if (annotation)
    for (const cidr of annotation.split(",")) validateCIDR(cidr.trim(), field, errors);
}

function externalIp(s: core.Service): string {
  const ips = s.spec.externalIPs ?? [];
  if (s.spec.type === "ExternalName") return s.spec.externalName ?? "<none>";
  if (s.spec.type !== "LoadBalancer") return joinOrNone(ips);
  const all = [...loadBalancerAddresses(s.status?.loadBalancer?.ingress), ...ips];
  return all.length > 0 ? all.join(",") : "<pending>";
}

const servicePort = (p: core.ServicePort) =>
  p.nodePort ? `${p.port}:${p.nodePort}/${p.protocol}` : `${p.port}/${p.protocol}`;

function warnings({ metadata, spec }: core.Service, _old: unknown, gates: FeatureGates): string[] {
  const { externalIPs = [], loadBalancerIP = "", clusterIPs = [], type } = spec;
  const isHeadless =
    type === "ClusterIP" && spec.clusterIP === "None" && gates.has("HeadlessServiceWarnings");
  const conditionalWarnings: [isSet: boolean, text: string][] = [
    [
      gates.has("ExternalIPsDeprecated") &&
        externalIPs.length > 0 &&
        spec.clusterIP !== "None" &&
        type !== "ExternalName",
      "spec.externalIPs is deprecated and may no longer be implemented in some clusters",
    ],
    [isHeadless && loadBalancerIP !== "", "spec.loadBalancerIP is ignored for headless services"],
    [isHeadless && externalIPs.length > 0, "spec.externalIPs is ignored for headless services"],
    [
      isHeadless && spec.sessionAffinity !== "None",
      "spec.SessionAffinity is ignored for headless services",
    ],
    [
      type === "ExternalName" && externalIPs.length > 0,
      'spec.externalIPs is ignored when spec.type is "ExternalName"',
    ],
    [
      type !== "ExternalName" && !!spec.externalName,
      'spec.externalName is ignored when spec.type is not "ExternalName"',
    ],
    [
      gates.has("PreferCloseDeprecated") && spec.trafficDistribution === "PreferClose",
      'spec.trafficDistribution: "PreferClose" is deprecated; use "PreferSameZone"',
    ],
    [
      metadata.annotations?.[TOPOLOGY_HINTS] !== undefined,
      `annotation ${TOPOLOGY_HINTS} is deprecated, please use ${TOPOLOGY_MODE} instead`,
    ],
  ];
  return [
    ...conditionalWarnings.flatMap(([isSet, text]) => (isSet ? [text] : [])),
    ...clusterIPs.flatMap((ip, i) => ipWarnings(`spec.clusterIPs[${i}]`, ip)),
    ...externalIPs.flatMap((ip, i) => ipWarnings(`spec.externalIPs[${i}]`, ip)),
    ...ipWarnings("spec.loadBalancerIP", loadBalancerIP),
    ...(spec.loadBalancerSourceRanges ?? []).flatMap((cidr, i) =>
      cidrWarnings(`spec.loadBalancerSourceRanges[${i}]`, cidr),
    ),
  ];
}

export const service: Rules<core.Service> = {
  subresourceKinds: { proxy: { group: "", version: "v1", kind: "ServiceProxyOptions" } },
  collection: "services/specs",
  createOnUpdate: true,
  returnDeletedObject: true,
  statusDefaultsReadSpec: true,
  nameErrors: serviceNameErrors,
  fields: {
    "spec.clusterIP": (s) => s.spec?.clusterIP,
    "spec.type": (s) => s.spec?.type,
  },
  defaults({ spec, status }) {
    spec.sessionAffinity ||= "None";
    if (spec.sessionAffinity === "None") delete spec.sessionAffinityConfig;
    if (spec.sessionAffinity === "ClientIP") {
      spec.sessionAffinityConfig ??= {};
      spec.sessionAffinityConfig.clientIP ??= {};
      spec.sessionAffinityConfig.clientIP.timeoutSeconds ??= 10_800;
    }
    spec.type ||= "ClusterIP";
    for (const p of spec.ports ?? []) {
      p.protocol ||= "TCP";
      if (p.targetPort === undefined || p.targetPort === 0 || p.targetPort === "")
        p.targetPort = p.port;
    }
    if (isExternallyAccessible(spec)) spec.externalTrafficPolicy ||= "Cluster";
    if (spec.type !== "ExternalName") spec.internalTrafficPolicy ??= "Cluster";
    if (spec.type === "LoadBalancer") spec.allocateLoadBalancerNodePorts ??= true;
    for (const ingress of status?.loadBalancer?.ingress ?? [])
      if (ingress.ip && spec.type === "LoadBalancer") ingress.ipMode ??= "VIP";
  },
  validate(s, errors, old, subresource) {
    const spec = s.spec;
    if (subresource === "status") {
      if (spec.type === "LoadBalancer")
        validateLoadBalancerStatus(s.status, errors, { requiresMode: true });
      else if (s.status?.loadBalancer?.ingress?.length)
        errors.forbidden(INGRESS_FIELD, "may only be used when `spec.type` is 'LoadBalancer'");
      return;
    }
    validatePorts(s, errors);
    if (spec.selector) validateLabels(spec.selector, "spec.selector", errors);
    if (spec.clusterIP === "None" && (spec.type === "NodePort" || spec.type === "LoadBalancer")) {
      errors.invalid(
        "spec.clusterIPs[0]",
        "None",
        `may not be set to 'None' for ${spec.type} services`,
      );
    }
    if (spec.type === "ExternalName") {
      if (!spec.externalName?.replace(/\.$/, "")) errors.required("spec.externalName");
      else
        errors.invalidEach(
          "spec.externalName",
          spec.externalName,
          dns1123Subdomain(spec.externalName.replace(/\.$/, "")),
        );
      const given = {
        clusterIPs: spec.clusterIP || spec.clusterIPs,
        ipFamilies: spec.ipFamilies,
        ipFamilyPolicy: spec.ipFamilyPolicy,
      };
      for (const [key, value] of Object.entries(given))
        if (value !== undefined)
          errors.forbidden(`spec.${key}`, "may not be set for ExternalName services");
      errors.skip("spec.ipFamilies");
      errors.skip("spec.ipFamilyPolicy");
    } else validateServiceAddresses(spec, errors);
    (spec.externalIPs ?? []).forEach((ip, i) =>
      validateEndpointIP(ip, `spec.externalIPs[${i}]`, errors),
    );
    const distributions = [
      "PreferClose",
      ...(errors.gates.enabled("PreferSameTrafficDistribution")
        ? ["PreferSameZone", "PreferSameNode"]
        : []),
    ];
    if (spec.trafficDistribution !== undefined && !distributions.includes(spec.trafficDistribution))
      errors.notSupported(
        "spec.trafficDistribution",
        spec.trafficDistribution,
        distributions,
        true,
      );
    const isLoadBalancer = spec.type === "LoadBalancer";
    if (!isLoadBalancer && spec.loadBalancerClass !== undefined)
      errors.forbidden("spec.loadBalancerClass", "may only be used when `type` is 'LoadBalancer'");
    validateSourceRanges(s, errors);
    const { [TOPOLOGY_MODE]: mode, [TOPOLOGY_HINTS]: hints } = s.metadata.annotations ?? {};
    if (mode !== undefined && hints !== undefined && mode !== hints)
      errors.invalid(
        `metadata.annotations[${TOPOLOGY_MODE}]`,
        mode,
        `must match annotations[${TOPOLOGY_HINTS}] when both are specified`,
      );
    if (
      old &&
      needsHealthCheck(spec) &&
      needsHealthCheck(old.spec) &&
      spec.healthCheckNodePort !== old.spec.healthCheckNodePort
    )
      errors.forbidden("spec.healthCheckNodePort", "field is immutable");
    if (!isLoadBalancer && spec.allocateLoadBalancerNodePorts !== undefined)
      errors.forbidden(
        "spec.allocateLoadBalancerNodePorts",
        "may only be used when `type` is 'LoadBalancer'",
      );
    if (spec.healthCheckNodePort && !needsHealthCheck(spec))
      errors.invalid(
        "spec.healthCheckNodePort",
        spec.healthCheckNodePort,
        "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'",
      );
    else if (
      spec.healthCheckNodePort &&
      (spec.healthCheckNodePort < 1 || spec.healthCheckNodePort > 65_535)
    )
      errors.invalid(
        "spec.healthCheckNodePort",
        spec.healthCheckNodePort,
        "must be between 1 and 65535, inclusive",
      );
    if (isLoadBalancer && spec.loadBalancerClass !== undefined)
      errors.invalidEach(
        "spec.loadBalancerClass",
        spec.loadBalancerClass,
        qualifiedName(spec.loadBalancerClass),
      );
    if (
      isLoadBalancer &&
      old?.spec.type === "LoadBalancer" &&
      spec.loadBalancerClass !== old.spec.loadBalancerClass
    )
      errors.invalid("spec.loadBalancerClass", spec.loadBalancerClass, "may not change once set");
    const timeout = spec.sessionAffinityConfig?.clientIP?.timeoutSeconds;
    if (
      spec.sessionAffinity === "ClientIP" &&
      (timeout === undefined || timeout <= 0 || timeout > 86_400)
    ) {
      errors.invalid(
        "spec.sessionAffinityConfig.clientIP.timeoutSeconds",
        timeout,
        "must be greater than 0 and less than 86400",
      );
    }
    if (spec.externalTrafficPolicy && !isExternallyAccessible(spec)) {
      errors.invalid(
        "spec.externalTrafficPolicy",
        spec.externalTrafficPolicy,
        "may only be set for externally-accessible services",
      );
      errors.skip("spec.externalTrafficPolicy");
    }
    if (old) validateServiceAddressesUpdate(spec, old.spec, errors);
  },
  warnings,
  statusWarnings: ({ status }) =>
    status?.loadBalancer?.ingress?.flatMap(({ ip = "" }, i) =>
      ipWarnings(`${INGRESS_FIELD}[${i}]`, ip),
    ) ?? [],
  table: {
    columns: [
      nameColumn,
      text("Type"),
      text("Cluster-IP"),
      text("External-IP"),
      text("Port(s)"),
      ageColumn,
      wide("Selector"),
    ],
    cells: (s) => [
      name(s),
      s.spec.type ?? "",
      s.spec.clusterIP || "<none>",
      externalIp(s),
      joinOrNone(s.spec.ports?.map(servicePort)),
      age(s),
      s.spec.selector && keyCount(s.spec.selector)
        ? selectorFromSet(s.spec.selector).toString()
        : "<none>",
    ],
  },
};
