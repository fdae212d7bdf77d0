// /healthz, /livez, /readyz and /metrics of a component that serves nothing else.

import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { issueCertificate, type KeyPair } from "../platform/crypto/certificate.ts";
import { writeDurable } from "../platform/files.ts";
import { healthEndpoints, type MonitoredComponent } from "../platform/health-endpoints.ts";
import { logger } from "../platform/log.ts";
import { serveHttp } from "../platform/runtime/serve-http.ts";
import { scrapeResponse } from "../rpc/prometheus/scrape.ts";
import { type Flag, text, UsageError } from "./model/flags.ts";

const DAY = 86_400_000;

export interface HealthOptions extends MonitoredComponent {
  /** The flag to name in a listen error. */
  flag: string;
  host: string;
  /** 0 disables the server. */
  port: number;
  /**
   * If set, a port that is in use is only a warning, because a component of `kubun up` may already
   * listen on the default port.
   */
  isDefaultPort?: boolean;
  /** Replaces the default handler. */
  handler?(request: Request): Response | Promise<Response>;
}

/** Starts the health server. Throws a UsageError if it cannot listen. */
export function serveHealth(o: HealthOptions): { stop(): Promise<void> } {
  if (o.port === 0) return { stop: async () => {} };
  const endpoints = healthEndpoints(o);
  const defaultHandler = async ({ url, headers }: Request): Promise<Response> => {
    const { pathname: path } = new URL(url);
    if (path === "/metrics" && o.metrics && !o.metricsForbidden?.())
      return scrapeResponse(
        { text: o.metrics, native: o.nativeHistograms?.() },
        headers.get("accept"),
      );
    return endpoints(path);
  };
  try {
    return serveHttp(o, o.handler ?? defaultHandler);
  } catch (error) {
    handleListenError(o, error);
    return { stop: async () => {} };
  }
}

/**
 * Handles a listen error: logs a warning if the default port is in use, and otherwise throws a
 * UsageError.
 */
export function handleListenError(
  o: Pick<HealthOptions, "flag" | "host" | "port" | "isDefaultPort">,
  error: unknown,
): void {
  const { code, message } = error as NodeJS.ErrnoException;
  const isInUse = code === "EADDRINUSE";
  if (!isInUse || !o.isDefaultPort)
    throw new UsageError(
      `--${o.flag}: failed to listen on ${o.host}:${o.port}: ${isInUse ? "address already in use" : message}`,
    );
  logger("kubun").warn(
    `Not serving health and metrics, because port ${o.port} is in use; set --${o.flag} to serve them on another`,
  );
}

export const certDir = (pair: string): Flag<string> =>
  text(
    "DIR",
    "",
    `directory in which ${pair}.crt and ${pair}.key are read or generated if --tls-cert-file is not set (default: keep them in memory)`,
  );

export interface CertificateFlags {
  "tls-cert-file": string;
  "tls-private-key-file": string;
  "cert-dir"?: string;
}

/**
 * Returns the serving certificate and key: from --tls-cert-file and --tls-private-key-file if set,
 * or else from --cert-dir. Otherwise generates a self-signed pair, as upstream's components do.
 * @param name the common name of a generated certificate
 * @param pair the base name of the files in --cert-dir
 */
export async function servingCertificate(
  flags: CertificateFlags,
  name: string,
  pair: string,
): Promise<{ cert: string; key: string }> {
  const { "tls-cert-file": certFile, "tls-private-key-file": keyFile, "cert-dir": dir } = flags;
  if (!certFile !== !keyFile)
    throw new UsageError("--tls-cert-file and --tls-private-key-file must be set together");
  if (certFile)
    return { cert: read("tls-cert-file", certFile), key: read("tls-private-key-file", keyFile) };
  if (!dir) return selfSigned(name);
  const files = { cert: join(dir, `${pair}.crt`), key: join(dir, `${pair}.key`) };
  if (existsSync(files.cert) && existsSync(files.key))
    return { cert: read("cert-dir", files.cert), key: read("cert-dir", files.key) };
  const generated = selfSigned(name);
  try {
    mkdirSync(dir, { recursive: true });
    writeDurable(files.key, generated.key, 0o600);
    writeDurable(files.cert, generated.cert);
  } catch (error) {
    throw new UsageError(`--cert-dir ${dir}: ${(error as Error).message}`);
  }
  return generated;
}

function read(flag: string, file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch (error) {
    throw new UsageError(`--${flag}: ${(error as Error).message}`);
  }
}

function selfSigned(name: string): KeyPair {
  const addresses = Object.values(networkInterfaces()).flatMap((a) =>
    (a ?? []).filter((i) => i.family === "IPv4").map((i) => i.address),
  );
  return issueCertificate({
    commonName: name,
    notBefore: new Date(Date.now() - DAY),
    notAfter: new Date(Date.now() + 365 * DAY),
    usages: ["serverAuth"],
    hosts: ["localhost", ...addresses],
  });
}
