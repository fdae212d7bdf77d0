// Loads the DNS server's configuration from its options, a Corefile, or CoreDNS's ConfigMap.
import { dirname, resolve } from "node:path";
import { readTextFile } from "../platform/text-file.ts";
import { defaultCacheConfig } from "./cache.ts";
import { type Corefile, readCorefile } from "./corefile/corefile.ts";
import { configMapFiles, diskFiles, type Files, type Locate } from "./files.ts";
import { reverseRoots, type ServerConfig } from "./model/config.ts";
import type { UpstreamAddress } from "./model/upstream.ts";
import { ReloadingFile } from "./reloading-file.ts";
import type { DnsSettings } from "./settings.ts";

export interface Configuration extends Corefile {
  files: Files;
  /** Set if no Corefile is behind it. */
  isDefault?: true;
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
    kubernetes: { reverseZones: reverseRoots, pods, ttl, fallthrough: reverseRoots },
    forwards: [{ zones: [""], except: [], to, policy: "sequential", maxConcurrent: 1000 }],
    cache: defaultCacheConfig(cacheTtl),
  };
  return { servers: [server], warnings: [], files: diskFiles("/"), isDefault: true };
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

/** A Corefile on disk, with the files that it imports. */
export class DiskCorefile {
  readonly #path: string;
  readonly #domain: string;
  readonly #locate: Locate;
  readonly #file: ReloadingFile;
  #text = "";
  /** One for each `import` pattern: whether its files differ from those last loaded. */
  #importChanges: (() => boolean)[] = [];

  constructor(path: string, domain: string, locate: Locate = (file) => file) {
    this.#path = path;
    this.#domain = domain;
    this.#locate = locate;
    this.#file = new ReloadingFile(locate(resolve(path)));
  }

  /** Whether anything has changed since the last `load`, be it one that failed. */
  hasChanged(): boolean {
    return this.#file.text(Date.now()) !== this.#text || this.#importChanges.some((has) => has());
  }

  /** Throws an Error with the path and line if the Corefile is invalid or unsupported. */
  load(): Configuration {
    const file = resolve(this.#path);
    const files = diskFiles(dirname(file), this.#locate);
    const versionOf = (pattern: string): string => {
      try {
        return JSON.stringify([...files.readGlob(pattern)]);
      } catch (error) {
        return (error as Error).message;
      }
    };
    const readGlob = (pattern: string) => {
      const version = versionOf(pattern);
      this.#importChanges.push(() => versionOf(pattern) !== version);
      return files.readGlob(pattern);
    };
    this.#text = this.#file.text(Date.now());
    this.#importChanges = [];
    try {
      const text = readTextFile(this.#locate(file));
      return parseConfiguration(text, { ...files, readGlob }, this.#domain);
    } catch (error) {
      throw new Error(`${this.#path}: ${(error as Error).message}`, { cause: error });
    }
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
