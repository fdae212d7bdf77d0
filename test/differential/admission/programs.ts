// kubun's kube-apiserver and upstream's, as programs with the same flags and files.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Endpoint } from "../../../src/apiserver/testing/contract.ts";
import { send } from "../../../src/apiserver/testing/raw-requests.ts";
import { Pki } from "../../../src/cluster/credentials/pki.ts";
import { startEtcd } from "../../../src/testing/etcd.ts";
import { freePorts } from "../../../src/testing/ports.ts";
import { until } from "../../../src/testing/until.ts";
import { gatesFlag, upstream, versionsOf } from "../setup.ts";
import { HookServer } from "./hooks.ts";

export interface Configuration {
  /** In addition to the default plugins. */
  readonly plugins?: readonly string[];
  readonly disabledPlugins?: readonly string[];
  readonly gates?: Readonly<Record<string, boolean>>;
  /** Contents by name. The file "admission" becomes --admission-control-config-file. */
  readonly files?: (place: { dir: string; hooks: HookServer }) => Record<string, unknown>;
}

export interface Program {
  readonly endpoint: Endpoint;
  readonly pki: Pki;
  readonly hooks: HookServer;
  readonly auditLog: string;
  /** The output of a program that refused to start. */
  readonly failure: string | undefined;
}

export interface Programs extends AsyncDisposable {
  readonly both: readonly [ours: Program, upstream: Program];
}

/** The name of the Service of aggregated APIs, in the namespace "default". */
export const BACKEND = "backend";

const MAIN = join(import.meta.dir, "../../../src/main.ts");

const auditPolicy = {
  apiVersion: "audit.k8s.io/v1",
  kind: "Policy",
  omitStages: ["RequestReceived"],
  rules: [{ level: "None", users: ["system:apiserver", "admin"] }, { level: "Request" }],
};

function commonFlags(root: string): Record<string, unknown> {
  return {
    "bind-address": "127.0.0.1",
    "advertise-address": "192.0.2.1",
    "tls-cert-file": join(root, "apiserver.crt"),
    "tls-private-key-file": join(root, "apiserver.key"),
    "client-ca-file": join(root, "ca.crt"),
    "proxy-client-cert-file": join(root, "admin.crt"),
    "proxy-client-key-file": join(root, "admin.key"),
    "kubelet-preferred-address-types": "InternalIP",
    "authorization-mode": "RBAC",
    "allow-privileged": true,
    "service-account-issuer": "https://kubernetes.default.svc",
    "service-account-signing-key-file": join(root, "sa.key"),
    "service-account-key-file": join(root, "sa.pub"),
    "service-cluster-ip-range": "10.96.0.0/16",
    "enable-priority-and-fairness": false,
  };
}

export async function startPrograms(configuration: Configuration = {}): Promise<Programs> {
  await using resources = new AsyncDisposableStack();
  const root = mkdtempSync(join(tmpdir(), "kubun-admission-"));
  resources.defer(() => rmSync(root, { recursive: true, force: true }));
  const etcd = resources.use(await startEtcd());
  const pki = Pki.open(root);
  await pki.serviceAccountKeys();
  const hosts = ["localhost", "127.0.0.1", `${BACKEND}.default.svc`];
  const serving = pki.leaf({ name: "apiserver", commonName: "kube-apiserver", hosts });
  const admin = pki.leaf({ name: "admin", commonName: "admin", organizations: ["system:masters"] });
  const versions = versionsOf("kube-apiserver");
  const needsBeta = ["1.34", "1.35"].includes(versions.kubun);
  const gates = { ...(needsBeta && { MutatingAdmissionPolicy: true }), ...configuration.gates };

  async function start(name: string, command: readonly string[]): Promise<Program> {
    const dir = join(root, name);
    mkdirSync(dir);
    const hooks = resources.use(new HookServer(pki.ca.cert, serving));
    const files = { "audit-policy": auditPolicy, ...configuration.files?.({ dir, hooks }) };
    for (const [file, content] of Object.entries(files))
      writeFileSync(join(dir, file), JSON.stringify(content));
    const [port] = freePorts(1);
    const auditLog = join(dir, "audit.log");
    const flags = {
      ...commonFlags(root),
      "etcd-servers": `http://${etcd.endpoint}`,
      "etcd-prefix": `/${name}`,
      "secure-port": port,
      "audit-policy-file": join(dir, "audit-policy"),
      "audit-log-path": auditLog,
      "enable-admission-plugins": configuration.plugins?.join(),
      "disable-admission-plugins": configuration.disabledPlugins?.join(),
      "admission-control-config-file": "admission" in files ? join(dir, "admission") : undefined,
      "runtime-config": needsBeta ? "admissionregistration.k8s.io/v1beta1=true" : undefined,
    };
    const args = Object.entries(flags)
      .filter(([, value]) => value !== undefined)
      .map(([flag, value]) => `--${flag}=${value}`);
    const log = join(dir, "log");
    const child = Bun.spawn([...command, gatesFlag(gates), ...args], {
      stdout: "ignore",
      stderr: Bun.file(log),
      env: { GOGC: "400", HOME: dir },
    });
    resources.defer(async () => {
      child.kill("SIGKILL");
      await child.exited;
    });
    const endpoint = { server: `https://127.0.0.1:${port}`, ca: pki.ca.cert, admin };
    const serves = async (path: string): Promise<boolean> =>
      (await send(endpoint, { method: "GET", path }).catch(() => undefined))?.code === 200;
    await until(
      `${name}'s API server`,
      async () => child.exitCode !== null || (await serves("/readyz")),
      { productDelay: 80_000, details: () => readFileSync(log, "utf8") },
    );
    const failure = child.exitCode === null ? undefined : readFileSync(log, "utf8");
    return { endpoint, pki, hooks, auditLog, failure };
  }

  const ours = [process.execPath, MAIN, "kube-apiserver", `--emulated-version=${versions.kubun}`];
  // Upstream first tries a write on its cached object. If that is stale, admission runs twice.
  const theirs = [upstream("kube-apiserver"), ...versions.flags, "--watch-cache=false"];
  const both = await Promise.all([start("kubun", ours), start("upstream", theirs)]);
  const owned = resources.move();
  return { both, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}
