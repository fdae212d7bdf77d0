// The probes of calico-node's DaemonSet: what the node serves for them, and the command that asks.
import { bool, duration } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import { joinHostPort } from "../../api/rules/ip.ts";
import { type Environment, healthAddressOf } from "../../calico/node/environment.ts";
import type { NodeReport } from "../../calico/resources/node-status.ts";
import { directFetch } from "../../platform/http/direct-fetch.ts";

const probe = (what: string) =>
  bool(false, `exit with 0 if the running node's ${what}, and otherwise with 1`);

const probeFlags = {
  "felix-live": probe("Felix responds"),
  "felix-ready": probe("Felix is ready"),
  "bird-live": probe("BGP speaker runs"),
  "bird6-live": probe("BGP speaker runs, which also serves IPv6"),
  "bird-ready": probe("IPv4 BGP peers are established"),
  "bird6-ready": probe("IPv6 BGP peers are established"),
};

export const healthFlags = {
  ...probeFlags,
  "threshold-time": duration(
    30_000,
    "timeout of a probe, and the time after the start from which one established BGP peer is enough",
  ),
};

type Values = Settings<typeof healthFlags>;

export const isProbe = (values: Values): boolean =>
  Object.keys(probeFlags).some((flag) => values[flag as keyof Values]);

/** Not one of upstream's paths: its probes ask BIRD's socket. */
const BGP_PATH = "/bgp";

export interface NodeHealth {
  notReady(): string | undefined;
  bgpReport(): NodeReport | undefined;
}

export function handleProbe(node: NodeHealth, { url }: Request): Response {
  const { pathname } = new URL(url);
  if (pathname === "/liveness") return new Response("live\n");
  if (pathname === "/readiness") {
    const reason = node.notReady();
    return new Response(`${reason ?? "ready"}\n`, { status: reason ? 503 : 200 });
  }
  if (pathname !== BGP_PATH) return new Response("404 page not found\n", { status: 404 });
  const report = node.bgpReport();
  return report ? Response.json(report) : new Response("it has not started\n", { status: 503 });
}

/**
 * As upstream, a node that has just started waits for all its peers. Later one is enough, so that a
 * failed node does not make all others unready.
 */
export function bgpProblem(
  { agent, bgp }: NodeReport,
  family: "V4" | "V6",
  threshold: number,
  now: number,
): string | undefined {
  const peers = bgp?.[`peers${family}`] ?? [];
  const down = peers.filter(({ state }) => state !== "Established").map(({ peerIP }) => peerIP);
  const isStarting = now - Date.parse(agent?.birdV4?.lastBootTime ?? "") < threshold;
  if (down.length > 0 && (isStarting || down.length === peers.length))
    return `BGP not established with ${down.join()}`;
  const isRestarting = peers.length > 0 && isStarting && agent?.birdV4?.state !== "Ready";
  return isRestarting ? "graceful restart in progress" : undefined;
}

/** Returns the first failure in upstream's words, or undefined if all the probes pass. */
export async function runProbes(values: Values, env: Environment): Promise<string | undefined> {
  const { host, port } = healthAddressOf(env);
  const origin = `http://${joinHostPort(host, port)}`;
  const threshold = values["threshold-time"];
  const signal = AbortSignal.timeout(threshold);
  const get = async (path: string): Promise<Response> => {
    const response = await directFetch(origin + path, { signal }).catch((error: Error) => {
      throw new Error(`${origin}: ${error.message}; calico-node needs FELIX_HEALTHENABLED=true`);
    });
    if (!response.ok) throw new Error((await response.text()).trim());
    return response;
  };
  const checkPeers = async (family: "V4" | "V6"): Promise<void> => {
    const problem = bgpProblem(await (await get(BGP_PATH)).json(), family, threshold, Date.now());
    if (problem) throw new Error(problem);
  };
  const checks: [keyof typeof probeFlags, string, () => Promise<unknown>][] = [
    ["felix-live", "Felix is not live", () => get("/liveness")],
    ["bird-live", "bird is not live", () => get(BGP_PATH)],
    ["bird6-live", "bird6 is not live", () => get(BGP_PATH)],
    ["felix-ready", "felix is not ready", () => get("/readiness")],
    ["bird-ready", "BIRD is not ready", () => checkPeers("V4")],
    ["bird6-ready", "BIRD6 is not ready", () => checkPeers("V6")],
  ];
  for (const [flag, failure, check] of checks)
    try {
      if (values[flag]) await check();
    } catch (error) {
      return `calico/node is not ready: ${failure}: ${(error as Error).message}`;
    }
  return undefined;
}
