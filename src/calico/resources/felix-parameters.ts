// Felix's parameters as text, which is how FELIX_* variables and a FelixConfiguration's
// config.projectcalico.org annotations give them.

/** Returns undefined, or a value that does not pass validation, if the text is invalid. */
type Parser = (text: string) => unknown;

const asText: Parser = (text) => text;

export function parseBoolean(text: string): boolean | undefined {
  if (/^(true|1|yes|y|t)$/i.test(text)) return true;
  return /^(false|0|no|n|f|none)$/i.test(text) ? false : undefined;
}

const asInteger: Parser = (text) => (/^(\d+|0x[\da-f]+)$/i.test(text) ? Number(text) : undefined);

const asList = (text: string): string[] =>
  text.toLowerCase() === "none" ? [] : (text.match(/[^,\s]+/g) ?? []);

const asPorts: Parser = (text) =>
  asList(text).map((entry) => {
    const [, protocol = "tcp", net, port] =
      /^(?:(tcp|udp):)?(?:\[?([^[\]]+)\]?:)?(\d+)$/i.exec(entry) ?? [];
    return { protocol, port: Number(port), ...(net ? { net } : {}) };
  });

/** A plain number is in seconds. */
const asDuration: Parser = (text) => (/^[\d.]+$/.test(text) ? `${text}s` : text);

const asExclusions: Parser = (text) =>
  ["IPPoolsOnly", "IPPoolsAndHostIPs"].find((name) => name.toLowerCase() === text.toLowerCase());

/** The fields that kubun reads, each with upstream's name for its parameter if that differs. */
const parameters: readonly [field: string, parse: Parser, name?: string][] = [
  ["allowIPIPPacketsFromWorkloads", parseBoolean],
  ["allowVXLANPacketsFromWorkloads", parseBoolean],
  ["defaultEndpointToHostAction", asText],
  ["externalNodesList", asList, "ExternalNodesCIDRList"],
  ["failsafeInboundHostPorts", asPorts],
  ["failsafeOutboundHostPorts", asPorts],
  ["interfacePrefix", asText],
  ["ipipMTU", asInteger, "IpInIpMtu"],
  ["natOutgoingAddress", asText],
  ["natOutgoingExclusions", asExclusions],
  ["natPortRange", asText],
  ["prometheusMetricsCAFile", asText],
  ["prometheusMetricsCertFile", asText],
  ["serviceLoopPrevention", asText],
  ["vxlanMTU", asInteger],
  ["vxlanMTUV6", asInteger],
  ["vxlanPort", asInteger],
  ["vxlanVNI", asInteger],
  ["wireguardEnabled", parseBoolean],
  ["wireguardEnabledV6", parseBoolean],
  ["wireguardKeepAlive", asDuration, "WireguardPersistentKeepAlive"],
  ["wireguardListeningPort", asInteger],
  ["wireguardListeningPortV6", asInteger],
  ["wireguardMTU", asInteger],
  ["wireguardMTUV6", asInteger],
  ["wireguardRoutingRulePriority", asInteger],
];

/**
 * Returns undefined for a parameter that kubun does not read. The value is not validated.
 * @param name the parameter's or its field's, in any case
 */
export function parseParameter(
  name: string,
  text: string,
): { field: string; value: unknown } | undefined {
  const isNamed = (other?: string): boolean => other?.toLowerCase() === name.toLowerCase();
  const found = parameters.find(([field, , upstream]) => isNamed(field) || isNamed(upstream));
  return found && { field: found[0], value: found[1](text) };
}
