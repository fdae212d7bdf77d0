// Reads etcd's TLS flags. The flag `prefix` is "" for client connections (--cert-file) and "peer-"
// for peers (--peer-cert-file).

import { X509Certificate } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { checkTlsAlgorithmsCanBeRestricted, openSslNames } from "../../api/options/tls.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { issueCertificate, type KeyPair } from "../../platform/crypto/certificate.ts";
import type { TlsClientOptions, TlsServerOptions } from "../../rpc/model/types.ts";
import { parseFlagValue } from "../model/flag-errors.ts";
import type { EtcdFlagValues } from "./flags.ts";
import type { TlsLimits } from "./open.ts";
import type { ListenUrl } from "./urls.ts";

export interface Tls {
  readonly server?: TlsServerOptions;
  /** For calls to other members. */
  readonly client?: TlsClientOptions;
}

const DAY = 86_400_000;
/** A certificate that expired before this was made while the clock was not set. */
const EARLIEST_PLAUSIBLE_TIME = Date.UTC(2025, 0);

const readPem = (flag: string, path: string): string =>
  parseFlagValue(flag, path, () => {
    const pem = readFileSync(path, "utf8");
    if (!pem.includes("-----BEGIN ")) throw new Error("not a PEM file");
    return pem;
  });

function readPair(
  v: EtcdFlagValues,
  certFlag: keyof EtcdFlagValues & string,
  keyFlag: keyof EtcdFlagValues & string,
): { cert: string; key: string } | undefined {
  const [cert, key] = [v[certFlag], v[keyFlag]] as (string | undefined)[];
  if (!cert !== !key) throw new UsageError(`--${certFlag} and --${keyFlag} must be set together`);
  return cert && key ? { cert: readPem(certFlag, cert), key: readPem(keyFlag, key) } : undefined;
}

/** Reads and validates the TLS files. Throws UsageError. */
function readTls(v: EtcdFlagValues, prefix: "" | "peer-"): Tls {
  const limits = tlsLimits(v);
  const serverPair = readPair(v, `${prefix}cert-file`, `${prefix}key-file`);
  const clientPair =
    prefix === "peer-" ? readPair(v, "peer-client-cert-file", "peer-client-key-file") : undefined;
  const caFile = v[`${prefix}trusted-ca-file`];
  // As in etcd, a CA alone makes client certificates mandatory.
  const requireClientCert = Boolean(caFile);
  if (v[`${prefix}client-cert-auth`] && !caFile)
    throw new UsageError(`--${prefix}client-cert-auth needs --${prefix}trusted-ca-file`);
  const ca = caFile ? readPem(`${prefix}trusted-ca-file`, caFile) : undefined;
  return {
    server: serverPair && { ...serverPair, clientCa: ca, requireClientCert, ...limits },
    client: serverPair || ca ? { ...(clientPair ?? serverPair), ca } : undefined,
  };
}

const tlsVersions = { "": undefined, "TLS1.2": 0x0303, "TLS1.3": 0x0304 } as const;

export function tlsLimits(
  v: Pick<EtcdFlagValues, "cipher-suites" | "tls-min-version" | "tls-max-version">,
): TlsLimits {
  const [minVersion, maxVersion] = [
    tlsVersions[v["tls-min-version"]],
    tlsVersions[v["tls-max-version"]],
  ];
  if (minVersion && maxVersion && minVersion > maxVersion)
    throw new UsageError(
      `min version (${v["tls-min-version"]}) is greater than max version (${v["tls-max-version"]})`,
    );
  const suites = v["cipher-suites"];
  if (suites.length > 0 && minVersion === tlsVersions["TLS1.3"])
    throw new UsageError("cipher suites cannot be configured when only TLS1.3 is enabled");
  const ciphers = openSslNames(suites);
  if (suites.length > 0 && ciphers.length === 0)
    throw new UsageError(
      `invalid value ${JSON.stringify(suites.join(","))} for flag --cipher-suites: none of them is a TLS 1.2 suite`,
    );
  if (suites.length > 0) checkTlsAlgorithmsCanBeRestricted();
  return { ciphers: ciphers.length > 0 ? ciphers.join(":") : undefined, minVersion, maxVersion };
}

/** The certificate of --auto-tls or --peer-auto-tls, made at the first start. */
export function loadOrCreateSelfSignedCert(
  dir: string,
  urls: readonly ListenUrl[],
  years: number,
): KeyPair {
  const [certFile, keyFile] = [join(dir, "cert.pem"), join(dir, "key.pem")];
  try {
    const cert = readFileSync(certFile, "utf8");
    if (
      Date.parse(new X509Certificate(cert).validTo) > Math.min(Date.now(), EARLIEST_PLAUSIBLE_TIME)
    )
      return { cert, key: readFileSync(keyFile, "utf8") };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
  const now = Date.now();
  const generated = issueCertificate({
    commonName: "etcd",
    notBefore: new Date(Math.min(now, EARLIEST_PLAUSIBLE_TIME)),
    notAfter: new Date(now + years * 365 * DAY),
    usages: ["serverAuth", "clientAuth"],
    hosts: [
      ...new Set(
        urls.flatMap(({ address, url }) =>
          "host" in address ? [address.host, new URL(url).hostname] : [],
        ),
      ),
    ],
  });
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  writeFileSync(keyFile, generated.key, { mode: 0o600 });
  writeFileSync(certFile, generated.cert);
  return generated;
}

/**
 * Returns the server's TLS settings for these URLs. Throws UsageError if the URLs and the
 * certificates do not match.
 */
export async function serverTls(
  flag: string,
  prefix: "" | "peer-",
  urls: readonly ListenUrl[],
  v: EtcdFlagValues,
  dir: string,
): Promise<Tls> {
  const tls = readTls(v, prefix);
  const secure = urls.find((u) => u.secure);
  if (!secure) return { client: tls.client };
  if (tls.server) return tls;
  if (!v[`${prefix}auto-tls`])
    throw new UsageError(
      `--${flag} ${secure.url}: https needs --${prefix}cert-file and --${prefix}key-file`,
    );
  const generated = loadOrCreateSelfSignedCert(
    join(dir, "fixtures", prefix ? "peer" : "client"),
    urls,
    v["self-signed-cert-validity"],
  );
  return { server: { ...generated, ...tlsLimits(v) }, client: { insecureSkipVerify: true } };
}
