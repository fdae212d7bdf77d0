// Loads the DNS server's configuration from its options, a Corefile, or CoreDNS's ConfigMap.
import { dirname, resolve } from "node:path";
import { readTextFile } from "../platform/text-file.ts";
import { defaultCacheConfig } from "./cache.ts";
import { type Corefile, readCorefile } from "./corefile/corefile.ts";
import { type Files, filesOfConfigMap, filesOfDisk } from "./files.ts";
import type { ServerConfig } from "./model/config.ts";
import type { UpstreamAddress } from "./model/upstream.ts";
import type { DnsSettings } from "./settings.ts";

export interface Configuration extends Corefile {
  files: Files;
}

/** The configuration without a Corefile: serves the cluster domain, and forwards all other names. */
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
  return { servers: [server], notes: [], files: filesOfDisk("/") };
}

const read = (text: string, files: Files, domain: string): Configuration => ({
  ...readCorefile(text, {
    domain,
    env: process.env,
    files: (pattern) => files.matching(pattern),
    read: (path) => files.read(path),
    check: (path) => files.check(path),
  }),
  files,
});

/** Throws an Error with the path and line if the Corefile is invalid or unsupported. */
export function configurationOfFile(path: string, domain: string): Configuration {
  const file = resolve(path);
  try {
    return read(readTextFile(file), filesOfDisk(dirname(file)), domain);
  } catch (error) {
    throw new Error(`${path}: ${(error as Error).message}`, { cause: error });
  }
}

/** @param resolvConf The path of the host's resolv.conf. */
export function configurationOfConfigMap(data: Readonly<Record<string, string>>, domain: string, resolvConf: string): Configuration {
  const text = data.Corefile;
  if (text === undefined) throw new Error("the ConfigMap has no key Corefile");
  return read(text, filesOfConfigMap(data, resolvConf), domain);
}
