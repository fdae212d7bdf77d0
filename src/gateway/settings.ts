// The options of the Ingress and Gateway API controller.
import { bool, integer, list, type Option } from "../api/options/option.ts";
import type { Settings } from "../api/options/settings.ts";
import { parseAddress, parseNetwork } from "../api/rules/ip.ts";

/** A list whose items `check` accepts. */
function withItemValidation(
  option: Option<readonly string[]>,
  check: (item: string) => unknown,
): Option<readonly string[]> {
  return {
    ...option,
    parse(text) {
      const items = option.parse(text);
      for (const item of items) check(item);
      return items;
    },
  };
}

function checkAddress(text: string): void {
  if (!parseAddress(text)) throw new Error(`${JSON.stringify(text)} is not an IP address`);
}

function checkClassName(text: string): void {
  if (!/^[a-z\d]([a-z\d.-]{0,251}[a-z\d])?$/.test(text))
    throw new Error(`${JSON.stringify(text)} is not the name of an IngressClass`);
}

/** This differs from ingress-nginx's 10254, which a hostNetwork pod may need. */
export const METRICS_PORT = 10290;

export const gatewayOptions = {
  gatewayApi: bool(false, "install the Gateway API CRDs, unless the cluster has them already"),
  ingressClass: withItemValidation(
    list(
      "NAME",
      [],
      "other Ingress classes to serve, such as nginx, until a controller installs an IngressClass of that name",
    ),
    checkClassName,
  ),
  ingressAddress: withItemValidation(
    list(
      "IP",
      ["127.0.0.1", "::1"],
      "addresses of this machine on which to serve Ingresses and Gateways; 0.0.0.0 for all",
    ),
    checkAddress,
  ),
  ingressHttpPort: integer(
    "N",
    80,
    "HTTP port on --ingress-address; if it is in use, the first free one from 8880; 0 for none",
    [0, 65535],
  ),
  ingressHttpsPort: integer(
    "N",
    443,
    "HTTPS port on --ingress-address; if it is in use, the first free one from 8843; 0 for none",
    [0, 65535],
  ),
  ingressAccessLog: bool(false, "log every request to an Ingress or Gateway"),
  ingressIgnoreRestrictions: bool(
    false,
    "serve routes to everyone, even if their annotations ask for authentication or an allow list",
  ),
  ingressTrustedProxies: withItemValidation(
    list("CIDR", [], "clients whose X-Forwarded-* headers are passed on instead of replaced"),
    parseNetwork,
  ),
  ingressMaxHeaderBytes: integer(
    "BYTES",
    65_536,
    "maximum size of the header of a request to an Ingress or Gateway",
    [1024, 1_048_576],
  ),
  ingressClientTimeout: integer(
    "SECONDS",
    60,
    "how long a client of an Ingress or Gateway may be idle, take to send a header, or stall in a body; 0 for no limit",
    [0, 86_400],
  ),
};

export type GatewaySettings = Settings<typeof gatewayOptions>;

/** The settings that a gateway can change while it serves. The others belong to its listeners. */
export type LiveSettings = Pick<
  GatewaySettings,
  | "ingressClass"
  | "ingressAccessLog"
  | "ingressIgnoreRestrictions"
  | "ingressTrustedProxies"
  | "ingressMaxHeaderBytes"
  | "ingressClientTimeout"
>;
