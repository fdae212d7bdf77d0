// kubun's API server and upstream's, side by side with the same settings.

import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseKubernetesVersion } from "../../../src/api/version.ts";
import { Authentication } from "../../../src/apiserver/auth/tokens/mod.ts";
import { TokenWebhook } from "../../../src/apiserver/auth/tokens/webhook.ts";
import { Authorization } from "../../../src/apiserver/auth/webhooks/mod.ts";
import { ReviewClient } from "../../../src/apiserver/auth/webhooks/review-client.ts";
import { AuthorizationWebhook } from "../../../src/apiserver/auth/webhooks/webhook.ts";
import type { ApiServerOptions } from "../../../src/apiserver/mod.ts";
import type { Endpoint } from "../../../src/apiserver/testing/contract.ts";
import { send } from "../../../src/apiserver/testing/raw-requests.ts";
import { startApiServer, type TestApiServer } from "../../../src/testing/api-server.ts";
import { type RealEtcd, startEtcd } from "../../../src/testing/etcd.ts";
import { freePorts } from "../../../src/testing/ports.ts";
import { until } from "../../../src/testing/until.ts";
import { gatesBeside, gatesFlag, upstream, type Versions, versionsOf } from "../setup.ts";
import { Client } from "./client.ts";
import { definition } from "./custom-resource.ts";
import { isWeb, startWebServer } from "./web-server.ts";
import type { WebhookServer } from "./webhook-server.ts";

export interface Servers extends AsyncDisposable {
  both: readonly [ours: Client, upstream: Client];
  upstream: Endpoint;
  upstreamEtcd: RealEtcd;
  ours: TestApiServer;
  versions: Versions;
}

const BETA_POLICIES = "admissionregistration.k8s.io/v1beta1=true";

/** The gates of the kinds that are served only in a beta version, or only with a gate, in some release. */
const gatesOfBetaKinds = {
  ClusterTrustBundle: true,
  DynamicResourceAllocation: true,
  VolumeAttributesClass: true,
};

const onSince135 = [
  "ClearingNominatedNodeNameAfterBinding",
  "EnvFiles",
  "MutableCSINodeAllocatableCount",
];

/**
 * These depend on objects of other scripts, which each server's cache sees at its own time, or on
 * controllers.
 */
const racingAdmission = [
  "ServiceAccount",
  "MutatingAdmissionWebhook",
  "ValidatingAdmissionWebhook",
  "MutatingAdmissionPolicy",
  "ValidatingAdmissionPolicy",
  "ResourceQuota",
  "LimitRanger",
  "Priority",
  "RuntimeClass",
];

interface ServersOptions {
  /** Turns on the watch cache of upstream's API server, as it is in real clusters. */
  hasWatchCache?: boolean;
  /** Turns on admission policies, the mutating ones too. */
  hasPolicies?: boolean;
  /** Serves every beta version. */
  hasBetas?: boolean;
  /** Serves PodGroups, with the admission that scheduling needs. */
  hasPodGroups?: boolean;
  /** Turns on admission webhooks, and makes this the authentication and authorization webhook. */
  webhook?: WebhookServer | undefined;
}

async function webhookOptions({ url, ca }: WebhookServer): Promise<Partial<ApiServerOptions>> {
  const common = { client: new ReviewClient({ server: url, ca }), version: "v1" };
  const webhook = new TokenWebhook({ ...common, cacheTtl: 0 });
  const authorizer = new AuthorizationWebhook({
    ...common,
    name: "default",
    authorizedTtl: 0,
    unauthorizedTtl: 0,
  });
  return {
    authentication: await Authentication.open({ webhook, serviceAccountIssuers: [] }),
    authorization: new Authorization(["RBAC", authorizer]),
  };
}

/** Writes a kubeconfig for the webhook, and returns upstream's flags that use it. */
function webhookFlags({ url, ca }: WebhookServer, kubeconfig: string): Record<string, string> {
  const cluster = { server: url, "certificate-authority-data": btoa(ca) };
  const config = {
    clusters: [{ name: "webhook", cluster }],
    contexts: [{ name: "webhook", context: { cluster: "webhook" } }],
    "current-context": "webhook",
  };
  writeFileSync(kubeconfig, JSON.stringify(config));
  return {
    "authentication-token-webhook-config-file": kubeconfig,
    "authentication-token-webhook-version": "v1",
    "authorization-mode": "RBAC,Webhook",
    "authorization-webhook-config-file": kubeconfig,
    "authorization-webhook-version": "v1",
  };
}

export async function startServers({
  hasWatchCache = false,
  hasPolicies = false,
  hasPodGroups = false,
  hasBetas = hasPodGroups,
  webhook,
}: ServersOptions = {}): Promise<Servers> {
  await using resources = new AsyncDisposableStack();
  const versions = versionsOf("kube-apiserver");
  const disabledAdmission = racingAdmission.filter(
    (name) =>
      !(hasPolicies && name.endsWith("Policy")) &&
      !(webhook && name.endsWith("Webhook")) &&
      !(hasPodGroups && name === "Priority"),
  );
  // No node controller would remove its taint.
  if (hasPodGroups) disabledAdmission.push("TaintNodesByCondition");
  const needsBeta = (hasPolicies || hasBetas) && ["1.34", "1.35"].includes(versions.kubun);
  const etcd = resources.use(await startEtcd());
  const featureGates = {
    ...gatesBeside(versions, onSince135),
    ...(needsBeta && { MutatingAdmissionPolicy: true }),
    ...(hasBetas && gatesOfBetaKinds),
    ...(hasPodGroups && { GenericWorkload: true }),
  };
  const options = {
    disabledAdmission,
    fairness: false,
    kubernetesVersion: parseKubernetesVersion(versions.kubun),
    featureGates,
    ...(hasBetas && { runtimeConfig: { "api/beta": true } }),
  };
  const ours = resources.use(
    await startApiServer({ ...options, ...(webhook && (await webhookOptions(webhook))) }),
  );
  const { server: ourUrl } = isWeb ? resources.use(await startWebServer(ours, options)) : ours;
  const pki = (name: string): string => join(dirname(ours.kubeconfig), name);
  const [port] = freePorts(1);
  const flags = {
    "etcd-servers": `http://${etcd.endpoint}`,
    "bind-address": "127.0.0.1",
    "advertise-address": "192.0.2.1",
    "secure-port": port,
    "tls-cert-file": pki("apiserver.crt"),
    "tls-private-key-file": pki("apiserver.key"),
    "client-ca-file": pki("ca.crt"),
    "kubelet-client-certificate": pki("admin.crt"),
    "kubelet-client-key": pki("admin.key"),
    "kubelet-preferred-address-types": "InternalIP",
    "authorization-mode": "RBAC",
    "allow-privileged": true,
    "service-account-issuer": "https://kubernetes.default.svc",
    "service-account-signing-key-file": pki("sa.key"),
    "service-account-key-file": pki("sa.pub"),
    "service-cluster-ip-range": "10.96.0.0/16",
    "disable-admission-plugins": disabledAdmission.join(),
    // Its controller would write the status of FlowSchemas between a script's steps.
    "enable-priority-and-fairness": false,
    "watch-cache": hasWatchCache,
    "etcd-count-metric-poll-period": "0",
    ...(needsBeta && { "runtime-config": BETA_POLICIES }),
    ...(hasBetas && { "runtime-config": "api/beta=true" }),
    ...(webhook && webhookFlags(webhook, pki("webhook.kubeconfig"))),
  };
  const command = [
    upstream("kube-apiserver"),
    ...versions.flags,
    gatesFlag(featureGates),
    ...Object.entries(flags).map(([name, value]) => `--${name}=${value}`),
  ];
  const child = Bun.spawn(command, {
    stdout: "ignore",
    stderr: Bun.file(pki("upstream.log")),
    env: { GOGC: "400" },
  });
  resources.defer(async () => {
    child.kill("SIGKILL");
    await child.exited;
  });
  const servers = [
    { ...ours, server: ourUrl },
    { ...ours, server: `https://127.0.0.1:${port}` },
  ] as const;
  for (const server of servers) {
    const serves = (path: string) => async (): Promise<boolean> => {
      if (child.exitCode !== null)
        throw new Error(`kube-apiserver exited:\n${await Bun.file(pki("upstream.log")).text()}`);
      return (await send(server, { method: "GET", path }).catch(() => undefined))?.code === 200;
    };
    await until("the API server", serves("/api/v1/namespaces/default/services/kubernetes"), {
      productDelay: 80_000,
    });
    await send(server, {
      method: "POST",
      path: "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
      body: definition,
    });
    await until("the custom resource", serves("/apis/example.com/v2/widgets"));
  }
  const both = [
    resources.use(new Client(servers[0])),
    resources.use(new Client(servers[1])),
  ] as const;
  const owned = resources.move();
  return {
    both,
    ours,
    upstream: servers[1],
    upstreamEtcd: etcd,
    versions,
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}
