// kubun's API server and upstream's, side by side with the same settings.

import { dirname, join } from "node:path";
import { parseKubernetesVersion } from "../../../src/api/version.ts";
import type { Endpoint } from "../../../src/apiserver/testing/contract.ts";
import { send } from "../../../src/apiserver/testing/raw-requests.ts";
import { startApiServer, type TestApiServer } from "../../../src/testing/api-server.ts";
import { startEtcd } from "../../../src/testing/etcd.ts";
import { freePorts } from "../../../src/testing/ports.ts";
import { until } from "../../../src/testing/until.ts";
import { gatesBeside, gatesFlag, upstream, type Versions, versionsOf } from "../setup.ts";
import { Client } from "./client.ts";
import { definition } from "./custom-resource.ts";
import { isWeb, startWebServer } from "./web-server.ts";

export interface Servers extends AsyncDisposable {
  both: readonly [ours: Client, upstream: Client];
  upstream: Endpoint;
  ours: TestApiServer;
  versions: Versions;
}

const BETA_POLICIES = "admissionregistration.k8s.io/v1beta1=true";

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

/** @param hasPolicies turns on admission policies, the mutating ones too */
export async function startServers({ hasPolicies = false } = {}): Promise<Servers> {
  await using resources = new AsyncDisposableStack();
  const versions = versionsOf("kube-apiserver");
  const disabledAdmission = racingAdmission.filter(
    (name) => !(hasPolicies && name.endsWith("Policy")),
  );
  const needsBeta = hasPolicies && ["1.34", "1.35"].includes(versions.kubun);
  const etcd = resources.use(await startEtcd(["--unsafe-no-fsync"]));
  const featureGates = {
    ...gatesBeside(versions, onSince135),
    ...(needsBeta && { MutatingAdmissionPolicy: true }),
  };
  const options = {
    disabledAdmission,
    fairness: false,
    kubernetesVersion: parseKubernetesVersion(versions.kubun),
    featureGates,
  };
  const ours = resources.use(await startApiServer(options));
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
    "watch-cache": false,
    "etcd-count-metric-poll-period": "0",
    ...(needsBeta && { "runtime-config": BETA_POLICIES }),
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
    versions,
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}
