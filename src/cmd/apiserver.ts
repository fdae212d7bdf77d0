// `kubun apiserver`: kube-apiserver with upstream's flags.

import { networkInterfaces } from "node:os";
import { gatesOf } from "../api/features/gates.ts";
import { settingsOf } from "../api/options/settings.ts";
import { storageMediaType } from "../api/options/storage-media-type.ts";
import type { ExternalSigner } from "../apiserver/auth/external-signer.ts";
import type { ApiServerOptions } from "../apiserver/mod.ts";
import { apiServerOptions } from "../apiserver/model/settings.ts";
import { checkEndpoints, etcdTls, waitForStore } from "../client/external-etcd.ts";
import { apiServerFlags, openAccessControl } from "../cluster/components/apiserver/flags.ts";
import { readFlagFile } from "../cluster/components/model/flag-file.ts";
import { unusedApiserverFlags } from "../cluster/components/upstream/apiserver.ts";
import { explainersFor } from "../cluster/model/explainers.ts";
import { serveConsole } from "../console/mod.ts";
import { logger, setVerbosity } from "../platform/log.ts";
import type { ApiServerLifecycle } from "./apiserver/lifecycle.ts";
import { requestHeaderFlags, requestHeadersOf } from "./apiserver/request-header-flags.ts";
import { openOverrides, serversOverrides } from "./apiserver/servers-overrides.ts";
import { watchCaBundle, watchCertificateFiles } from "./certificate-files.ts";
import { componentCommand } from "./component-command.ts";
import { certDir, servingCertificate } from "./health-server.ts";
import {
  type AnyCommand,
  integer,
  list,
  optionalText,
  text,
  UsageError,
  verbosity,
} from "./model/flags.ts";
import { runComponent, waitForShutdownSignal } from "./run-component.ts";

export const apiServerCommand = (lifecycle: ApiServerLifecycle): AnyCommand =>
  componentCommand({
    name: "apiserver",
    summary: "Runs the Kubernetes API server on etcd",
    examples: [
      [
        "kubun kube-apiserver --etcd-servers http://127.0.0.1:2379 --client-ca-file ca.crt --service-account-issuer https://kubernetes.default.svc --service-account-signing-key-file sa.key",
        "Serve the API from a local etcd, with client certificate authentication",
      ],
    ],
    flags: {
      "etcd-servers": list(
        "URLS",
        [],
        "comma-separated etcd servers, as http://, https:// or unix:// URLs (required)",
      ),
      "etcd-cafile": optionalText("FILE", "CA file to verify etcd's certificate"),
      "etcd-certfile": optionalText("FILE", "client certificate file for etcd"),
      "etcd-keyfile": optionalText("FILE", "client private key file for etcd"),
      "etcd-prefix": text("PREFIX", "/registry", "prefix of all keys in etcd"),
      "etcd-servers-overrides": serversOverrides,
      "storage-media-type": storageMediaType,
      "bind-address": text("IP", "0.0.0.0", "IP address to serve the API on"),
      "secure-port": integer("N", 6443, "HTTPS port of the API; 0 picks a free port", [0, 65_535]),
      "advertise-address": optionalText(
        "IP",
        "IP address at which the cluster reaches this API server (default: the address of the default interface)",
      ),
      "tls-cert-file": text(
        "FILE",
        "",
        "serving certificate file for HTTPS (default: a generated self-signed certificate)",
      ),
      "tls-private-key-file": text(
        "FILE",
        "",
        "private key file for the API server's --tls-cert-file",
      ),
      "cert-dir": certDir("apiserver"),
      "client-ca-file": optionalText("FILE", "CA file to authenticate client certificates"),
      "service-account-signing-key-file": optionalText(
        "FILE",
        "private key file to sign service account tokens (required without an external signer)",
      ),
      "service-account-signing-endpoint": optionalText(
        "SOCKET",
        "Unix socket of an external signer of service account tokens, in place of the key files; @NAME is an abstract socket",
      ),
      "service-cluster-ip-range": text(
        "CIDRS",
        "10.0.0.0/24",
        "CIDR of Service cluster IPs; for dual-stack, one IPv4 and one IPv6 CIDR separated by a comma",
      ),
      "kubelet-certificate-authority": optionalText(
        "FILE",
        "CA file to verify the kubelets' serving certificates",
      ),
      "kubelet-client-certificate": optionalText(
        "FILE",
        "client certificate file for connections to kubelets",
      ),
      "kubelet-client-key": optionalText(
        "FILE",
        "private key file for --kubelet-client-certificate",
      ),
      "proxy-client-cert-file": optionalText(
        "FILE",
        "client certificate file for connections to aggregated API servers",
      ),
      "proxy-client-key-file": optionalText(
        "FILE",
        "private key file for --proxy-client-cert-file",
      ),
      "peer-ca-file": optionalText(
        "FILE",
        "CA file to verify other API servers; requests for resources that only they serve are then forwarded",
      ),
      "peer-advertise-ip": optionalText(
        "IP",
        "IP address at which other API servers reach this one (default: --advertise-address)",
      ),
      "peer-advertise-port": integer(
        "N",
        0,
        "port at which other API servers reach this one; 0 uses --secure-port",
        [0, 65_535],
      ),
      ...requestHeaderFlags,
      ...apiServerFlags.flags,
      v: verbosity,
    },
    settings: apiServerOptions,
    unused: unusedApiserverFlags,
    async run(o, _args, explicitFlags, flags) {
      setVerbosity(o.v);
      if (o["etcd-servers"].length === 0) throw new UsageError("--etcd-servers must be specified");
      checkEndpoints(o["etcd-servers"]);
      const issuer = o["service-account-issuer"][0];
      if (!issuer) throw new UsageError("--service-account-issuer is a required flag");
      const signerSocket = o["service-account-signing-endpoint"];
      if (!o["service-account-signing-key-file"] && !signerSocket)
        throw new UsageError("--service-account-signing-key-file is a required flag");
      if (
        signerSocket &&
        (o["service-account-signing-key-file"] || o["service-account-key-file"].length > 0)
      )
        throw new UsageError(
          "--service-account-signing-endpoint excludes --service-account-signing-key-file and --service-account-key-file",
        );
      checkSetTogether("etcd-certfile", o["etcd-certfile"], "etcd-keyfile", o["etcd-keyfile"]);
      checkSetTogether(
        "proxy-client-cert-file",
        o["proxy-client-cert-file"],
        "proxy-client-key-file",
        o["proxy-client-key-file"],
      );
      checkSetTogether(
        "kubelet-client-certificate",
        o["kubelet-client-certificate"],
        "kubelet-client-key",
        o["kubelet-client-key"],
      );
      const file = (flag: keyof typeof o & string): string | undefined => {
        const path = o[flag] as string | undefined;
        return path ? readFlagFile(flag, path) : undefined;
      };
      if (o["requestheader-client-ca-file"] && !o["client-ca-file"])
        logger("kube-apiserver").warn(
          "--requestheader-client-ca-file has no effect without --client-ca-file: clients are not asked for a certificate",
        );
      const signingKeyPem = file("service-account-signing-key-file");
      const bind = o["bind-address"];
      const [{ ApiServer, validateServiceCidrs, publicKeyOf }, { EtcdClient }, tls] =
        await Promise.all([
          import("../apiserver/mod.ts"),
          import("../client/etcd-grpc.ts"),
          servingCertificate(o, bind, "apiserver"),
        ]);
      const cidrError = validateServiceCidrs(o["service-cluster-ip-range"]);
      if (cidrError) throw new UsageError(`--service-cluster-ip-range: ${cidrError}`);
      const keyFiles = o["service-account-key-file"];
      const warn = (text: string) => logger("kube-apiserver").warn(text);
      const gates = gatesOf(settingsOf(apiServerOptions, o));
      const hasPeers = gates.enabled("UnknownVersionInteroperabilityProxy");
      for (const flag of explicitFlags)
        if (flag.startsWith("peer-") && !hasPeers)
          warn(
            `--${flag} has no effect without the feature gate UnknownVersionInteroperabilityProxy`,
          );
      if (hasPeers && o["peer-ca-file"] && !o["proxy-client-cert-file"])
        throw new UsageError("--peer-ca-file requires --proxy-client-cert-file");
      const signer = signerSocket ? await openSigner(signerSocket) : undefined;
      const storeTls = etcdTls({
        caFile: o["etcd-cafile"],
        certFile: o["etcd-certfile"],
        keyFile: o["etcd-keyfile"],
      });
      const store =
        lifecycle.store ?? new EtcdClient({ endpoints: o["etcd-servers"], tls: storeTls });
      const overrides = openOverrides(
        o["etcd-servers-overrides"],
        (endpoints) => new EtcdClient({ endpoints, tls: storeTls }),
      );
      const options: ApiServerOptions = {
        ...settingsOf(apiServerOptions, o),
        store,
        storeOverrides: overrides,
        storePrefix: o["etcd-prefix"],
        storageMediaType: o["storage-media-type"],
        listen: [{ host: bind, port: o["secure-port"] }],
        advertiseAddress: o["advertise-address"] ?? addressOf(bind),
        tls: { ...tls, clientCa: file("client-ca-file") ?? "" },
        serviceAccount: {
          issuer,
          otherIssuers: o["service-account-issuer"].slice(1),
          signingKeyPem,
          publicKeysPem:
            signingKeyPem && keyFiles.length === 0
              ? [publicKeyOf(signingKeyPem)]
              : keyFiles.map((path) => readFlagFile("service-account-key-file", path)),
          signer,
          apiAudiences: [...o["api-audiences"]],
        },
        serviceCidr: o["service-cluster-ip-range"],
        kubeletClient: {
          ca: file("kubelet-certificate-authority"),
          cert: file("kubelet-client-certificate"),
          key: file("kubelet-client-key"),
        },
        proxyClient: { cert: file("proxy-client-cert-file"), key: file("proxy-client-key-file") },
        peers: hasPeers
          ? {
              ca: file("peer-ca-file"),
              ip: o["peer-advertise-ip"] || undefined,
              port: o["peer-advertise-port"],
            }
          : {},
        requestHeaders: requestHeadersOf(o, file("requestheader-client-ca-file")),
        ...(await openAccessControl(
          o,
          settingsOf(apiServerOptions, o).authorizationModes,
          explicitFlags,
          warn,
          gates,
        )),
        explainers: explainersFor(gates.features),
        flags,
        console: serveConsole,
      };
      const abort = new AbortController();
      try {
        const shutdownRequested = lifecycle.waitForShutdown();
        for (const each of [store, ...new Set(overrides.values())])
          if (!(await waitForStore(each, shutdownRequested))) return 0;
        const envtest = process.env.KUBUN_ENVTEST
          ? (await import("./envtest/server.ts")).envtestServer(options)
          : undefined;
        const server = envtest?.server ?? new ApiServer(options);
        const reloadOptions = { signal: abort.signal, log: logger("kube-apiserver") };
        const [clientCaPem, proxyCaPem] = [
          options.tls.clientCa,
          options.requestHeaders?.clientCa ?? "",
        ];
        void watchCertificateFiles(o, {
          ...reloadOptions,
          initial: tls,
          onChange: (next) => server.useCertificate(next),
        });
        void watchCaBundle(o["client-ca-file"], {
          ...reloadOptions,
          initial: clientCaPem,
          onChange: (next) => server.useClientCa(next),
        });
        void watchCaBundle(o["requestheader-client-ca-file"], {
          ...reloadOptions,
          initial: proxyCaPem,
          onChange: (next) => server.useProxyCa(next),
        });
        return await lifecycle.run(envtest?.component ?? server, server);
      } catch (error) {
        const { code, message } = error as NodeJS.ErrnoException;
        if (code === "EADDRINUSE")
          throw new UsageError(`--secure-port ${o["secure-port"]}: address already in use`);
        if (code === "EADDRNOTAVAIL" || code === "EACCES")
          throw new UsageError(`--bind-address ${bind}: ${message}`);
        throw error;
      } finally {
        abort.abort();
        signer?.close();
        for (const each of [store, ...new Set(overrides.values())]) await each.close();
      }
    },
  });

export default apiServerCommand({
  waitForShutdown: waitForShutdownSignal,
  run: (component) => runComponent(component),
});

async function openSigner(socket: string): Promise<ExternalSigner> {
  const { ExternalSigner } = await import("../apiserver/auth/external-signer.ts");
  return ExternalSigner.open(socket).catch((error: Error) => {
    throw new UsageError(
      `--service-account-signing-endpoint ${socket}: failed to set up the external JWT signer: ${error.message}`,
    );
  });
}

function checkSetTogether(
  a: string,
  first: string | undefined,
  b: string,
  second: string | undefined,
): void {
  if (!first !== !second) throw new UsageError(`--${a} and --${b} must be set together`);
}

/**
 * The advertised address: the bind address, or else the first address of a non-loopback interface.
 */
function addressOf(bind: string): string | undefined {
  if (bind !== "0.0.0.0" && bind !== "::")
    return bind.startsWith("127.") || bind === "::1" ? undefined : bind;
  for (const list of Object.values(networkInterfaces()))
    for (const a of list ?? []) if (!a.internal && a.family === "IPv4") return a.address;
  return undefined;
}
