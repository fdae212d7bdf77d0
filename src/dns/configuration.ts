// Loads the DNS server's configuration from its options, a Corefile, or CoreDNS's ConfigMap.
import { dirname, resolve } from "node:path";
import { readTextFile } from "../platform/text-file.ts";
import { defaultCacheConfig } from "./cache.ts";
import { type Corefile, readCorefile } from "./corefile/corefile.ts";
import { configMapFiles, diskFiles, type Files, type Locate } from "./files.ts";
import type { ServerConfig } from "./model/config.ts";
import type { UpstreamAddress } from "./model/upstream.ts";
import type { DnsSettings } from "./settings.ts";

export interface Configuration extends Corefile {
  files: Files;
}

/**
 * The configuration without a Corefile: serves the cluster domain, and forwards all other names.
 */
export function defaultConfiguration(
  { ttl, pods, cacheTtl }: DnsSettings,
  resolvers: readonly UpstreamAddress[] | { file: string } | undefined,
): Configuration {
  const to = resolvers === undefined ? [] : "file" in resolvers ? [resolvers] : resolvers;
  const server: ServerConfig = {
    zones: [""],
    rewrites: [],
    kubernetes: { reverse: true, pods, ttl, fallthrough: ["in-addr.arpa", "ip6.arpa"] },
    forwards: [{ zone: "", except: [], to, policy: "sequential", maxConcurrent: 1000 }],
    cache: defaultCacheConfig(cacheTtl),
  };
  return { servers: [server], warnings: [], files: diskFiles("/") };
}

const parseConfiguration = (text: string, files: Files, domain: string): Configuration => ({
  ...readCorefile(text, {
    domain,
    env: process.env,
    readGlob: (pattern) => files.readGlob(pattern),
    readFile: (path) => files.read(path),
    validatePath: (path) => files.validatePath(path),
  }),
  files,
});

/** Throws an Error with the path and line if the Corefile is invalid or unsupported. */
export function loadCorefile(path: string, domain: string, locate?: Locate): Configuration {
  const file = resolve(path);
  try {
    return parseConfiguration(
      readTextFile(locate?.(file) ?? file),
      diskFiles(dirname(file), locate),
      domain,
    );
  } catch (error) {
    throw new Error(`${path}: ${(error as Error).message}`, { cause: error });
  }
}

/** @param resolvConf The path of the host's resolv.conf. */
export function loadFromConfigMap(
  data: Readonly<Record<string, string>>,
  domain: string,
  resolvConf: string,
): Configuration {
  const text = data.Corefile;
  if (text === undefined) throw new Error("the ConfigMap has no key Corefile");
  return parseConfiguration(text, configMapFiles(data, resolvConf), domain);
}
