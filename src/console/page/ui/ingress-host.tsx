/** @jsxImportSource preact */
import { cluster } from "../client/cluster.ts";
import { backend } from "../model/backend.ts";
import { ExternalLink } from "./parts.tsx";

/**
 * Renders an Ingress host as a link, unless it is a wildcard. Links to *.localhost use this
 * cluster's ingress port, because another cluster on the same machine may be listening on port 80.
 */
export function IngressHost({
  host,
  path = "/",
  isTls = false,
}: {
  host: string;
  path?: string | undefined;
  isTls?: boolean;
}) {
  const scheme = isTls ? "https" : "http";
  const port = /(^|\.)localhost$/.test(host) ? cluster.ingressPorts?.[scheme] : undefined;
  const url = URL.parse(
    `${scheme}://${host}${port ? `:${port}` : ""}${path.startsWith("/") ? path : "/"}`,
  );
  if (backend.isInBrowser) return host;
  return url && !host.includes("*") && url.origin !== location.origin ? (
    <ExternalLink href={url.href}>{host}</ExternalLink>
  ) : (
    host
  );
}
