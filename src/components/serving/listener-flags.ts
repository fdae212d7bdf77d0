// The flags for the HTTPS listener that the API server, the controller manager and the scheduler
// have in common.
import { X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContext } from "node:tls";
import { bool, type Option } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import type { KeyPair } from "../../platform/crypto/certificate.ts";
import { isIP } from "../../platform/ip-version.ts";
import type { Logger } from "../../platform/log.ts";
import { isDeno } from "../../platform/runtime/name.ts";
import type { ListenerSettings } from "../../rpc/transport/server.ts";
import { withUsageError } from "../model/flag-errors.ts";
import { readNamedFile } from "../model/flag-file.ts";
import { watchCertificateFiles } from "./certificate-files.ts";

export interface NamedCertificate {
  readonly certFile: string;
  readonly keyFile: string;
  /** Empty means the names in the certificate. */
  readonly names: readonly string[];
}

const sniCertKey: Option<readonly NamedCertificate[]> = {
  placeholder: "CERT,KEY[:NAMES]",
  fallback: [],
  help: "certificate and key files for clients that ask for one of these names, by default the certificate's; may be repeated",
  show: () => "",
  isUnsetIfEmpty: true,
  parse(text) {
    const [, certFile, keyFile, names] = /^([^,:]+),([^,:]+)(?::(.+))?$/.exec(text) ?? [];
    if (!certFile || !keyFile)
      throw new Error('must be like "example.crt,example.key" or "a.crt,a.key:*.a.com,a.com"');
    const listed = names?.split(",").map((name) => name.trim()) ?? [];
    return [{ certFile: certFile.trim(), keyFile: keyFile.trim(), names: listed }];
  },
  merge: (before, next) => [...before, ...next],
};

export const listenerFlags = {
  "tls-sni-cert-key": sniCertKey,
  "permit-port-sharing": bool(false, "let several processes listen on the port, with SO_REUSEPORT"),
};

interface Loaded {
  readonly context: SecureContext;
  readonly names: ReadonlySet<string>;
  /** Whether the flag lists the names. These take precedence over names in certificates. */
  readonly isExplicit: boolean;
}

function namesIn(pem: string): string[] {
  const { subject, subjectAltName = "" } = new X509Certificate(pem);
  const alternatives = subjectAltName.split(", ").flatMap((n) => /^DNS:(.+)/.exec(n)?.[1] ?? []);
  const commonName = /^CN=(.+)$/m.exec(subject ?? "")?.[1];
  return commonName ? [commonName, ...alternatives] : alternatives;
}

const load = (pair: KeyPair, names: readonly string[]): Loaded => ({
  context: createSecureContext(pair),
  names: new Set((names.length > 0 ? names : namesIn(pair.cert)).map((n) => n.toLowerCase())),
  isExplicit: names.length > 0,
});

/**
 * Reloads the certificates until the signal aborts.
 * @throws UsageError for a file that cannot be used
 */
export function openListenerFlags(
  values: Settings<typeof listenerFlags>,
  signal: AbortSignal,
  log: Logger,
): ListenerSettings {
  const reusePort = values["permit-port-sharing"];
  if (reusePort && isDeno) log.warn("--permit-port-sharing is ignored: Deno cannot share a port");
  const loaded = values["tls-sni-cert-key"].map(({ certFile, keyFile, names }, index) => {
    for (const name of names.filter((each) => isIP(each)))
      log.warn(`--tls-sni-cert-key is not used for ${name}: add IP addresses to --tls-cert-file`);
    const initial = {
      cert: readNamedFile("tls-sni-cert-key", certFile),
      key: readNamedFile("tls-sni-cert-key", keyFile),
    };
    const first = withUsageError(`--tls-sni-cert-key ${certFile}`, () => load(initial, names));
    const onChange = (pair: KeyPair): void => {
      loaded[index] = load(pair, names);
    };
    const files = { "tls-cert-file": certFile, "tls-private-key-file": keyFile };
    void watchCertificateFiles(files, { initial, onChange, signal, log });
    return first;
  });
  if (loaded.length === 0) return { reusePort };
  const find = (name: string): SecureContext | undefined => {
    const matching = loaded.filter(({ names }) => names.has(name));
    return (matching.find(({ isExplicit }) => isExplicit) ?? matching[0])?.context;
  };
  return {
    reusePort,
    certificateFor(serverName) {
      const name = serverName.toLowerCase();
      return find(name) ?? find(name.replace(/^[^.]+/, "*"));
    },
  };
}
