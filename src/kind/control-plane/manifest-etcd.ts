// What etcd.yaml configures of the built-in etcd: its ports, their TLS, and the directory for etcd-data.ts.
import { isDeepStrictEqual } from "node:util";
import { withDefaults } from "../../api/options/settings.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import type { MemberTls, TlsLimits } from "../../components/etcd/open.ts";
import { backgroundComponent, type Component } from "../../platform/component.ts";
import type { ComponentGroup } from "../../platform/component-group.ts";
import { logger } from "../../platform/log.ts";
import type { TlsServerOptions } from "../../rpc/model/types.ts";
import { publishMember } from "../../store/member/publish.ts";
import { storeOptions } from "../../store/member/settings.ts";
import type { Store } from "../../store/mod.ts";
import { flagOf } from "../kubeadm/command-line.ts";
import { ETCD_DATA_DIR, ETCD_RESTRICTION } from "../kubeadm/documents.ts";
import { takeEtcdTls } from "../kubeadm/etcd-tls.ts";
import type { ManifestArguments } from "./manifest-arguments.ts";

const log = logger("etcd");

interface ListenUrl {
  host: string;
  port: number;
  isSecure: boolean;
}

function takeUrls(args: ManifestArguments, flag: string): ListenUrl[] {
  return (args.take(flag)?.split(",") ?? []).map((text) => {
    const url = URL.parse(text);
    if (!url?.port || !/^https?:$/.test(url.protocol))
      throw new UsageError(`invalid value ${JSON.stringify(text)} for flag --${flag}`);
    const host = url.hostname.replace(/^\[|\]$/g, "");
    return { host, port: Number(url.port), isSecure: url.protocol === "https:" };
  });
}

/** The node's directory that the manifest gives etcd. */
export function takeDataDir(args: ManifestArguments): string {
  const path = args.take("data-dir");
  if (!path) throw new UsageError("--data-dir is required");
  // Upstream's etcd would start without data, in its container's own file system.
  if (path !== ETCD_DATA_DIR && !args.isInHostPath(path))
    throw new UsageError(`--data-dir ${path} is in no hostPath volume of the pod: mount it`);
  return args.pathOf(path);
}

function takeTls(
  args: ManifestArguments,
  limits: TlsLimits | undefined,
): TlsServerOptions | undefined {
  const pair = args.takeKeyPair("cert-file", "key-file");
  const clientCa = args.takeFile("trusted-ca-file");
  args.take("client-cert-auth");
  // As in etcd, a trusted CA alone makes client certificates required.
  return pair && { ...pair, ...limits, ...(clientCa && { clientCa, requireClientCert: true }) };
}

const ONLY_THESE = "only the directory, the ports and TLS of the built-in etcd can be changed";

/** The added flags that have not been taken. Throws a UsageError for a restriction among them. */
function ignoredFlagsOf(args: ManifestArguments): string[] {
  const flags = args.rest.filter((each) => !args.isUsual(each)).map(flagOf);
  const refused = flags.find((flag) => ETCD_RESTRICTION.test(flag));
  if (refused) throw new UsageError(`--${refused} is not supported: ${ONLY_THESE}`);
  return flags;
}

/** The checks of `serveEtcdPorts` that read no file of the node. */
export function checkEtcdArguments(args: ManifestArguments): void {
  takeDataDir(args);
  takeEtcdTls(args);
  for (const flag of ["listen-client-urls", "listen-metrics-urls"]) takeUrls(args, flag);
  ignoredFlagsOf(args);
}

export interface EtcdPortsOptions {
  store: Store;
  /** False for a member of a larger cluster, which has opened its client port itself. */
  servesClients: boolean;
  /** What such a member enforces. */
  ofMember: MemberTls;
}

/** Adds the listeners to the group. */
export async function serveEtcdPorts(
  args: ManifestArguments,
  { store, servesClients, ofMember }: EtcdPortsOptions,
  group: ComponentGroup,
): Promise<Component> {
  takeDataDir(args);
  const { limits } = takeEtcdTls(args);
  if (!servesClients && !isDeepStrictEqual(limits, ofMember.limits))
    throw new UsageError(
      "with several control planes, only kubeadm's configuration sets --cipher-suites and the TLS versions",
    );
  const tls = takeTls(args, limits);
  const clientUrls = takeUrls(args, "listen-client-urls");
  const metricsUrls = takeUrls(args, "listen-metrics-urls");
  const advertiseClientUrls = args.take("advertise-client-urls")?.split(",") ?? [];
  const name = args.take("name") ?? "default";
  if (!tls && clientUrls.some(({ isSecure }) => isSecure))
    throw new UsageError("an https URL in --listen-client-urls needs --cert-file and --key-file");
  for (const flag of ignoredFlagsOf(args)) log.warn(`--${flag} is ignored: ${ONLY_THESE}`);

  const [{ serveEtcd }, { serveHealth }] = await Promise.all([
    import("../../store/server/server.ts"),
    import("../../store/server/http.ts"),
  ]);
  const settings = { ...withDefaults(storeOptions, {}), name, advertiseClientUrls };
  const urlsBySecurity = Map.groupBy(servesClients ? clientUrls : [], (url) => url.isSecure);
  for (const [isSecure, urls] of urlsBySecurity) {
    const server = await serveEtcd(store.member, urls, { ...settings, ...(isSecure && { tls }) });
    store.methods = server.methods;
    for (const listener of server.listeners)
      group.adopt(backgroundComponent("etcd client port", () => listener.close(100)));
  }
  for (const { host, port, isSecure } of metricsUrls) {
    const server = await serveHealth(store, { host, port }, isSecure ? tls : undefined);
    group.adopt(backgroundComponent("etcd metrics port", () => server.close()));
  }
  if (servesClients) await publishMember(store.member, name, advertiseClientUrls);
  log.info("Ready to serve client requests", { urls: advertiseClientUrls.join() });
  return store;
}
