/** @jsxImportSource preact */
// Shows how to reach a port of a pod or a Service.

import type { ComponentChildren } from "preact";
import { defaultLocalPort } from "../../protocol.ts";
import { backend } from "../model/backend.ts";
import { ExternalLink } from "../ui/parts.tsx";

export interface Port {
  number: number;
  name?: string;
  protocol?: string;
}

const isReachable = ({ protocol = "TCP" }: Port): boolean =>
  protocol === "TCP" && !backend.isInBrowser;

/**
 * "10.96.0.7:80", as a link for a TCP port. On the cluster's own machine, pod and Service addresses
 * are reachable.
 */
export function addressLink(host: string, port: Port): ComponentChildren {
  const text = `${host.includes(":") ? `[${host}]` : host}:${port.number}`;
  const scheme = port.number === 443 || port.name?.includes("https") ? "https" : "http";
  // Never link to the console's own origin, which a Service's status or externalIPs could point to.
  const href = URL.parse(`${scheme}://${text}/`);
  return isReachable(port) && href && href.origin !== location.origin ? (
    <ExternalLink href={href.href}>{text}</ExternalLink>
  ) : (
    text
  );
}

/** @param target "pod/NAME" or "service/NAME" */
export function portForwardCommand(
  namespace: string | undefined,
  target: string,
  port: Port,
): ComponentChildren {
  const local = defaultLocalPort(port.number);
  return (
    isReachable(port) && (
      <code>{`kubectl port-forward -n ${namespace} ${target} ${local}:${port.number}`}</code>
    )
  );
}
