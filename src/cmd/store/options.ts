// Converts the flags to the store's options.
import { settingsOf } from "../../api/options/settings.ts";
import { notEnforced } from "../../cluster/components/model/unused-flags.ts";
import type { TokenOptions } from "../../store/auth/options.ts";
import { parseTokenOptions } from "../../store/auth/options.ts";
import { type ClusterOptions, DEFAULT_PEER_URL } from "../../store/member/cluster-options.ts";
import { storeOptions } from "../../store/member/settings.ts";
import { checkInitialCluster, checkTimeouts, parseInitialCluster } from "../../store/membership/bootstrap.ts";
import type { StoreOptions } from "../../store/mod.ts";
import { duration, UsageError } from "../model/flags.ts";
import { DEFAULT_CLIENT_URL, type Values } from "./flags.ts";
import type { Settings } from "./sources.ts";
import { readTls, serverTls, type Tls } from "./tls.ts";
import { unusedGates } from "./unused.ts";
import { advertised, type ListenUrl, listensAnywhere, parseListenUrls, parseUrls } from "./urls.ts";

export interface Plan {
  readonly store: StoreOptions;
  readonly clients: readonly ListenUrl[];
  /** The URLs that serve only HTTP. */
  readonly http: readonly ListenUrl[];
  /** The client TLS settings, for the https:// URLs in `http`. */
  readonly tls: Tls;
}

/** @throws UsageError */
export async function plan({ values, given }: Settings, warnings: string[]): Promise<Plan> {
  const dataDir = values["data-dir"] ?? `${settingsOf(storeOptions, values).name}.etcd`;
  const clients = parseListenUrls("listen-client-urls", values["listen-client-urls"]);
  const clientUrls = clientUrlsOf(values, given, clients);
  const cluster = await clusterOf(values, dataDir, gatesOf(values, warnings));
  const http = [...parseListenUrls("listen-metrics-urls", values["listen-metrics-urls"])];
  http.push(...parseListenUrls("listen-client-http-urls", values["listen-client-http-urls"]));
  const flag = clients.some((u) => u.secure) ? "listen-client-urls" : "listen-metrics-urls";
  const tls = await serverTls(flag, "", [...clients, ...http], readTls(values, ""), values, dataDir);
  for (const { url, secure } of clients) {
    if (!secure && clients.some((u) => u.secure)) throw new UsageError(`--listen-client-urls ${url}: cannot be combined with https URLs`);
  }
  const token = await tokenOf(values["auth-token"]);
  const store: StoreOptions = {
    ...cluster,
    dataDir,
    walDir: values["wal-dir"],
    listen: clients.map((u) => u.address),
    tls: clients.some((u) => u.secure) ? tls.server : undefined,
    advertiseClientUrls: clientUrls,
    timeCalls: values.metrics === "extensive",
    connections: {
      cors: values.cors,
      maxConcurrentStreams: values["max-concurrent-streams"],
      minPingInterval: values["grpc-keepalive-min-time"],
      keepaliveInterval: values["grpc-keepalive-interval"] || Number.POSITIVE_INFINITY,
      keepaliveTimeout: values["grpc-keepalive-timeout"],
    },
    autoCompaction: compactionOf(values["auto-compaction-mode"], values["auto-compaction-retention"]),
    auth: {
      token,
      tokenTtl: values["auth-token-ttl"] * 1000,
      bcryptCost: values["bcrypt-cost"],
      useCommonNameAsUser: values["client-cert-auth"],
    },
  };
  return { store, clients, http, tls };
}

/** The advertised client URLs. Empty means the listen URLs, whose ports may not be known yet. */
function clientUrlsOf(v: Values, given: ReadonlySet<string>, listen: readonly ListenUrl[]): readonly string[] {
  const urls = v["advertise-client-urls"];
  parseUrls("advertise-client-urls", urls);
  if (urls.length > 0) return advertised(urls, DEFAULT_CLIENT_URL, listen);
  if (!given.has("listen-client-urls")) return [DEFAULT_CLIENT_URL];
  if (listensAnywhere(listen)) throw new UsageError("--advertise-client-urls is required when --listen-client-urls is set explicitly");
  return [];
}

/** Derives the cluster's membership from the flags. */
async function clusterOf(v: Values, dataDir: string, gates: ReadonlyMap<string, boolean>): Promise<ClusterOptions> {
  const settings = settingsOf(storeOptions, v);
  const { name } = settings;
  const listen = parseListenUrls("listen-peer-urls", v["listen-peer-urls"]);
  const peerUrls = advertised(v["initial-advertise-peer-urls"], DEFAULT_PEER_URL, listen);
  const initialCluster = v["initial-cluster"] ?? peerUrls.map((url) => `${name}=${url}`).join(",");
  parseUrls("initial-advertise-peer-urls", peerUrls);
  try {
    checkTimeouts(settings.heartbeatInterval, settings.electionTimeout);
    checkInitialCluster(name, peerUrls, parseInitialCluster(initialCluster));
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
  const tls = await serverTls("listen-peer-urls", "peer-", listen, readTls(v, "peer-"), v, dataDir);
  return {
    ...settings,
    peerUrls,
    initialCluster,
    initialClusterState: v["initial-cluster-state"],
    initialCorruptCheck: v["experimental-initial-corrupt-check"] || gates.get("InitialCorruptCheck") === true,
    peer: {
      listen: listen.map((u) => u.address),
      tls: tls.server,
      clientTls: tls.client,
      allowedCertificates: {
        commonNames: v["peer-cert-allowed-cn"],
        hosts: v["peer-cert-allowed-hostname"],
        verifyPeerAddress: (v["peer-skip-client-san-verification"] ?? v["experimental-peer-skip-client-san-verification"]) === false,
      },
    },
  };
}

function gatesOf(v: Values, warnings: string[]): ReadonlyMap<string, boolean> {
  const gates = new Map<string, boolean>();
  for (const pair of (v["feature-gates"] ?? "").split(",").filter((p) => p.trim() !== "")) {
    const [name = "", value] = pair.split("=").map((s) => s.trim());
    const bad = (why: string) => new UsageError(`invalid value ${JSON.stringify(v["feature-gates"])} for flag --feature-gates: ${why}`);
    if (value === undefined) throw bad(`missing bool value for ${name}`);
    if (!/^(true|t|1|false|f|0)$/i.test(value)) throw bad(`invalid value of ${name}=${value}`);
    if (name !== "InitialCorruptCheck" && !Object.hasOwn(unusedGates, name)) throw bad(`unrecognized feature gate: ${name}`);
    const on = /^(true|t|1)$/i.test(value);
    const unused = unusedGates[name];
    if (unused && !unused.silent.includes(String(on)))
      warnings.push(
        unused.restricts ? notEnforced(`the feature gate ${name}`, unused.why) : `the feature gate ${name} is ignored: ${unused.why}`,
      );
    gates.set(name, on);
  }
  return gates;
}

async function tokenOf(text: string): Promise<TokenOptions> {
  try {
    const options = parseTokenOptions(text);
    if (options.kind === "simple") return options;
    const { JwtTokens } = await import("../../store/auth/jwt.ts");
    await JwtTokens.open(options);
    return options;
  } catch (error) {
    throw new UsageError(`invalid value ${JSON.stringify(text)} for flag --auth-token: ${(error as Error).message}`);
  }
}

function compactionOf(mode: "periodic" | "revision", text: string) {
  const bare = /^\d+$/.test(text);
  if (mode === "revision" && !bare)
    throw new UsageError(`invalid value ${JSON.stringify(text)} for flag --auto-compaction-retention: must be a number of revisions`);
  const amount = bare ? Number(text) * (mode === "periodic" ? 3_600_000 : 1) : (duration(0, "").parse(text) as number);
  return amount > 0 ? { mode, retention: amount } : undefined;
}
