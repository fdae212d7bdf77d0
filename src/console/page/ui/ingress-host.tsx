/** @jsxImportSource preact */
import { cluster } from "../client/cluster.ts";
import { External } from "./parts.tsx";

/** A link, unless the host is a wildcard. Another cluster of this machine may have port 80, so *.localhost gets this one's port. */
export function IngressHost({ host, path = "/", isTls = false }: { host: string; path?: string | undefined; isTls?: boolean }) {
  const scheme = isTls ? "https" : "http";
  const port = /(^|\.)localhost$/.test(host) ? cluster.ingressPorts?.[scheme] : undefined;
  const url = URL.parse(`${scheme}://${host}${port ? `:${port}` : ""}${path.startsWith("/") ? path : "/"}`);
  return url && !host.includes("*") && url.origin !== location.origin ? <External href={url.href}>{host}</External> : host;
}
