// Instantiates the plugins of one server block.
import type { Logger } from "../platform/log.ts";
import { Forwarder } from "./forwarder.ts";
import { Hosts } from "./hosts.ts";
import type { Metrics } from "./metrics.ts";
import {
  type CacheConfig,
  type ForwardConfig,
  isInZones,
  type ServerConfig,
} from "./model/config.ts";
import type { UpstreamAddress } from "./model/upstream.ts";

export interface BlockContext {
  /** A file's current contents, or "" if it does not exist. */
  text(path: string): string;
  /** Returns the servers that a file lists. The array is reused until the file changes. */
  servers(path: string, now: number): readonly UpstreamAddress[];
  /** See `ForwarderOptions.timeout`. */
  timeout?: number | undefined;
  metrics: Metrics;
  log: Logger;
}

export interface ServerBlock
  extends Pick<ServerConfig, "zones" | "logs" | "rewrites" | "templates" | "kubernetes"> {
  hosts: Hosts | undefined;
  /** Set if the server's own records may have a TTL outside the limits of this cache. */
  ttlLimits: CacheConfig | undefined;
  /** The forwarder for a name, if any. */
  forwarder(name: string): Forwarder | undefined;
  forwarders: readonly Forwarder[];
}

/**
 * Merges fixed addresses and resolv.conf files into one list, which keeps its identity until a file
 * changes.
 */
function upstreamsOf(
  { to }: ForwardConfig,
  { servers }: BlockContext,
): (now: number) => readonly UpstreamAddress[] {
  const sources = to.map((source) => ("file" in source ? source : [source]));
  let parts: readonly (readonly UpstreamAddress[])[] = [];
  let merged: readonly UpstreamAddress[] = [];
  return (now) => {
    const next = sources.map((source) => ("file" in source ? servers(source.file, now) : source));
    if (next.length !== parts.length || next.some((part, i) => part !== parts[i])) {
      parts = next;
      merged = next.flatMap((part, i) =>
        to[i]!.tcp ? part.map((upstream) => ({ ...upstream, tcp: true })) : part,
      );
    }
    return merged;
  };
}

export function newServerBlock(config: ServerConfig, context: BlockContext): ServerBlock {
  const { zones, logs, rewrites, templates, kubernetes, cache } = config;
  const forwards = config.forwards.map((forward) => ({
    ...forward,
    forwarder: new Forwarder({
      upstreams: upstreamsOf(forward, context),
      cache,
      policy: forward.policy,
      maxConcurrent: forward.maxConcurrent,
      timeout: context.timeout,
      metrics: context.metrics,
      log: context.log,
    }),
  }));
  const { file } = config.hosts ?? {};
  const hasOwnTtls =
    Boolean(config.hosts || templates) ||
    rewrites.length > 0 ||
    (kubernetes &&
      [cache.success, cache.denial].some(
        ({ min, ttl }) => kubernetes.ttl < min || kubernetes.ttl > ttl,
      ));
  return {
    zones,
    ...(logs ? { logs } : {}),
    ttlLimits: hasOwnTtls ? cache : undefined,
    rewrites,
    ...(templates ? { templates } : {}),
    ...(kubernetes ? { kubernetes } : {}),
    hosts:
      config.hosts && new Hosts(config.hosts, () => (file === undefined ? "" : context.text(file))),
    forwarder: (name) =>
      forwards.find(
        (f) => isInZones(name, f.zones) && (f.zones.includes(name) || !isInZones(name, f.except)),
      )?.forwarder,
    forwarders: forwards.map((f) => f.forwarder),
  };
}
