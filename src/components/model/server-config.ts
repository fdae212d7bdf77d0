// A component's first line names its server, and where that came from.
import type { HttpTransport, RestConfig } from "../../client/http.ts";
import { configSource, defaultConfig } from "../../client/kubeconfig.ts";
import { logger } from "../../platform/log.ts";

let isAnnounced = false;

/** For a caller that prints its own line. */
export function markServerAnnounced(): void {
  isAnnounced = true;
}

/** Prints the line, unless an earlier step of this process's start has. */
export function announceServer(
  server: string,
  source: string,
  print: (line: string) => void = (line) => logger("kubun").info(line),
): void {
  if (!isAnnounced) print(`Using ${server}, from ${source}.`);
  isAnnounced = true;
}

export interface ServerFlags {
  kubeconfig: string;
  master?: string | undefined;
}

export function announceCluster({ server }: RestConfig, { kubeconfig, master }: ServerFlags): void {
  const source = master ? "the command line" : configSource(kubeconfig).description;
  announceServer(`the cluster at ${server}`, source);
}

/** Returns the API client of a component's command, and announces its server. */
export async function clusterTransport(
  flags: ServerFlags,
  userAgent: string,
): Promise<HttpTransport> {
  // Imported here, because some callers of this file only announce a server.
  const { HttpTransport } = await import("../../client/http.ts");
  const config = await defaultConfig(
    flags.kubeconfig,
    flags.master ? { server: flags.master } : {},
  );
  announceCluster(config, flags);
  return new HttpTransport(config, { userAgent });
}
