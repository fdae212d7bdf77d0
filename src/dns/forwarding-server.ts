// A DNS server that knows nothing of the cluster, and forwards every query.
import { withDefaults } from "../api/options/settings.ts";
import type { Logger } from "../platform/log.ts";
import { defaultConfiguration } from "./configuration.ts";
import { Handler } from "./handler.ts";
import { Listener } from "./listener.ts";
import { Metrics } from "./metrics.ts";
import { type BlockContext, newServerBlock } from "./server-block.ts";
import { dnsOptions } from "./settings.ts";
import { Zone } from "./zone.ts";

/**
 * Listens on a free port of `host`, and forwards to the servers that the file `resolvConf` lists at
 * the time of a query.
 * @param hostsFile names that it answers itself, in the format of /etc/hosts
 */
export async function openForwardingServer(
  host: string,
  resolvConf: string,
  log: Logger,
  hostsFile?: string,
): Promise<Listener> {
  // The servers are on this machine, and have their own caches.
  const settings = withDefaults(dnsOptions, { cacheTtl: 0 });
  const { servers, files } = defaultConfiguration(settings, { file: resolvConf });
  const metrics = new Metrics();
  const context: BlockContext = {
    text: (path) => files.text(path),
    servers: (path, now) => files.servers(path, now),
    metrics,
    log,
  };
  const hosts = hostsFile && {
    hosts: {
      file: hostsFile,
      inlineEntries: [],
      zones: [""],
      ttl: settings.ttl,
      reverse: true,
      fallthrough: [""],
    },
  };
  const blocks = servers.map(({ kubernetes: _, ...server }) =>
    newServerBlock({ ...server, ...hosts }, context),
  );
  const emptyZone = new Zone({ domain: "invalid", ttl: settings.ttl, pods: settings.pods });
  const listener = new Listener(new Handler(emptyZone, blocks, log), emptyZone, metrics, log);
  await listener.open({ host, port: 0 }, { useThread: false });
  return listener;
}
