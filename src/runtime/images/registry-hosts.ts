// Reads containerd's hosts.toml: mirrors, plain HTTP registries and certificates. Each pull rereads
// the files, so changes apply immediately.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseDuration } from "../../api/codec/time.ts";
import type { ExternalTlsOptions } from "../../platform/http/external.ts";
import { logger } from "../../platform/log.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { parseToml } from "../../platform/toml.ts";

export interface RegistryHost {
  /** URL of its API, without a slash at the end: "https://mirror.example/v2". */
  readonly api: string;
  /** The mirrored registry, sent as the `ns` parameter; undefined for the registry itself. */
  readonly mirrorOf?: string;
  /** Whether the host may resolve tags. */
  readonly resolves: boolean;
  readonly pulls: boolean;
  readonly headers: Readonly<Record<string, string>>;
  /** The connection timeout in milliseconds, after which the next host is tried. */
  readonly dialTimeout?: number;
  readonly tls?: ExternalTlsOptions;
}

/** Where containerd looks by default. */
export const defaultConfigDirs = ["/etc/containerd/certs.d", "/etc/docker/certs.d"];
const LOCAL = /^(localhost|127\.\d+\.\d+\.\d+|\[::1\])(:\d+)?$/;
const knownCapabilities = ["pull", "resolve", "push", "referrers"];

type Table = Readonly<Record<string, unknown>>;

/**
 * Returns a registry's default URL. Docker Hub has a different host, and loopback registries use
 * plain HTTP.
 */
function addressOf(domain: string): string {
  if (domain === "docker.io") return "https://registry-1.docker.io";
  return `${LOCAL.test(domain) ? "http" : "https"}://${domain}`;
}

/**
 * Returns the directory names for a registry's settings, in order of precedence:
 * "example.com_5000_", "example.com:5000", "_default".
 */
const namesOf = (domain: string): string[] => [
  domain.replace(/^(.+):(\d+)$/, "$1_$2_"),
  domain,
  "_default",
];

const isText = (value: unknown): value is string => typeof value === "string";
const listOf = (value: unknown): unknown[] =>
  value === undefined ? [] : Array.isArray(value) ? value : [value];

function headersOf(value: unknown): Record<string, string> {
  return Object.fromEntries(
    Object.entries((value ?? {}) as Table).map(([name, text]) => [
      name.toLowerCase(),
      listOf(text).join(", "),
    ]),
  );
}

function tlsOf(settings: Table, dir: string): RegistryHost["tls"] {
  const read = (file: unknown): string => {
    if (!isText(file))
      throw new Error(`${JSON.stringify(file)} is not the path of a certificate file`);
    return readFileSync(resolve(dir, file), "utf8");
  };
  const ca = listOf(settings.ca).map(read);
  // Each entry is a combined PEM file or a certificate and key pair. Only the first is used.
  const [client] = listOf(settings.client).map((entry) => listOf(entry).filter(Boolean));
  return {
    ...(ca.length > 0 && { ca }),
    ...(client && { cert: read(client[0]), key: read(client[1] ?? client[0]) }),
    ...(settings.skip_verify === true && { rejectUnauthorized: false as const }),
  };
}

function hostOf(
  domain: string,
  url: string | undefined,
  settings: Table,
  dir: string,
): RegistryHost {
  if (settings.dial_addr !== undefined) throw new Error("dial_addr is not supported");
  const listed = listOf(settings.capabilities).map((name) => String(name).toLowerCase());
  const capabilities = listed.length > 0 ? listed : knownCapabilities;
  const unknown = capabilities.find((c) => !knownCapabilities.includes(c));
  if (unknown !== undefined) throw new Error(`unknown capability ${unknown}`);
  const address = new URL(
    url === undefined ? addressOf(domain) : /^https?:\/\//.test(url) ? url : `https://${url}`,
  );
  const path = address.pathname.replace(/\/+$/, "");
  return {
    api:
      address.origin +
      (settings.override_path === true || path.endsWith("/v2") ? path : `${path}/v2`),
    ...(address.host !== new URL(addressOf(domain)).host && { mirrorOf: domain }),
    resolves: capabilities.includes("resolve"),
    pulls: capabilities.includes("pull"),
    headers: headersOf(settings.header),
    ...(isText(settings.dial_timeout) && {
      dialTimeout: parseDuration(settings.dial_timeout) / 1e6,
    }),
    tls: tlsOf(settings, dir),
  };
}

/**
 * Reads Docker's layout if there is no hosts.toml: CAs in *.crt, client certificates in *.cert and
 * *.key.
 */
function readDockerCertsDir(dir: string): Table {
  const files = readdirSync(dir, { withFileTypes: true })
    .flatMap((entry) => (entry.isDirectory() ? [] : [entry.name]))
    .sort();
  // Without a .key file, the key is in the .cert file.
  const client = files
    .filter((f) => f.endsWith(".cert"))
    .map((f) => [f, f.replace(/cert$/, "key")].filter((name) => files.includes(name)));
  return { ca: files.filter((f) => f.endsWith(".crt")), ...(client.length > 0 && { client }) };
}

const settingsOf = (domain: string, configDirs: readonly string[]): string | undefined =>
  configDirs.flatMap((f) => namesOf(domain).map((name) => join(f, name))).find(existsSync);

export const isLoopback = (domain: string): boolean => LOCAL.test(domain);

/** Whether this machine has mirrors or certificates for a registry. */
export const isConfigured = (domain: string): boolean =>
  settingsOf(domain, defaultConfigDirs) !== undefined;

/**
 * The hosts to ask for a registry's images, one after the other.
 * @param domain as images name it: "docker.io", "example.com:5000"
 * @throws Error for a file that can't be read or says what is not supported
 */
export function hostsOf(
  domain: string,
  configDirs: readonly string[] = defaultConfigDirs,
): RegistryHost[] {
  const dir = settingsOf(domain, configDirs);
  if (dir === undefined) return [hostOf(domain, undefined, {}, "")];
  const file = join(dir, "hosts.toml");
  try {
    const text = existsSync(file) ? readTextFile(file) : "";
    if (!text) return [hostOf(domain, undefined, readDockerCertsDir(dir), dir)];
    const {
      host = {},
      server,
      ...own
    } = parseToml(text) as Table & { host?: Record<string, Table>; server?: string };
    if (own.hosts !== undefined)
      logger("cri-runtime").warn('Ignoring [hosts]; a mirror is a table [host."URL"]', { file });
    const mirrors = Object.entries(host).map(([url, settings]) =>
      hostOf(domain, url, settings, dir),
    );
    return [...mirrors, hostOf(domain, server || undefined, own, dir)];
  } catch (error) {
    throw new Error(`${file}: ${(error as Error).message}`, { cause: error });
  }
}
