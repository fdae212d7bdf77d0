// An API server on a free port with its own CA, for tests that connect as clients.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isObject } from "../api/equal.ts";
import { resourceKinds } from "../api/kinds/mod.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { ApiServer, type ApiServerOptions } from "../apiserver/mod.ts";
import type { StoreClient } from "../client/etcd/store-client.ts";
import { type KeyPair, Pki } from "../cluster/credentials/pki.ts";
import { explainersFor } from "../components/apiserver/explainers.ts";
import { serveConsole } from "../console/mod.ts";
import { controllerRules } from "../controllers/table.ts";
import { stringifyJson } from "../platform/bigint-json.ts";
import { MemoryStore } from "../store/memory.ts";

/** A response with its parsed JSON body. */
export interface ApiResponse {
  code: number;
  headers: Headers;
  // biome-ignore lint/suspicious/noExplicitAny: any answer of the API.
  body: any;
}

export interface TestApiServer extends AsyncDisposable {
  api: ApiServer;
  /** "https://127.0.0.1:40000" */
  server: string;
  ca: string;
  admin: KeyPair;
  /** Signs further certificates. */
  pki: Pki;
  /** Path of the kubeconfig of a member of system:masters. */
  kubeconfig: string;
  /** A kubeconfig for a user with a certificate. */
  kubeconfigFor(user: string, ...groups: string[]): Promise<string>;
  /** Sends a request as the admin. The body is encoded as JSON, whatever the content type. */
  call(method: string, path: string, body?: unknown, type?: string): Promise<ApiResponse>;
  /**
   * Runs kubectl. Throws with its output if it fails, or if it succeeds although `fails` is set.
   */
  kubectl(
    args: string[],
    options?: { stdin?: string; fails?: boolean; kubeconfig?: string },
  ): Promise<string>;
}

export async function startApiServer({
  certificateHosts = [],
  kubernetesVersion = DEFAULT_VERSION,
  ...options
}: Partial<ApiServerOptions> & {
  store?: StoreClient;
  certificateHosts?: string[];
} = {}): Promise<TestApiServer> {
  const dir = mkdtempSync(join(tmpdir(), "kubun-apiserver-"));
  const pki = Pki.open(dir);
  const keys = await pki.serviceAccountKeys();
  const serving = pki.leaf({
    name: "apiserver",
    commonName: "kube-apiserver",
    hosts: ["localhost", "127.0.0.1", ...certificateHosts],
  });
  const admin = pki.leaf({
    name: "admin",
    commonName: "kubernetes-admin",
    organizations: ["system:masters"],
  });
  const api = new ApiServer({
    controllerRules,
    kubernetesVersion,
    store: new MemoryStore(),
    listen: [{ host: "127.0.0.1", port: 0 }],
    tls: { cert: serving.cert, key: serving.key, clientCa: pki.ca.cert },
    serviceAccount: {
      issuer: "https://kubernetes.default.svc",
      signingKeyPem: keys.privateKey,
      publicKeysPem: [keys.publicKey],
    },
    serviceCidr: "10.96.0.0/16",
    advertiseAddress: "192.0.2.1",
    explainers: explainersFor({ kubernetesVersion, ...options }),
    console: serveConsole,
    kubeletClient: { ca: pki.ca.cert, cert: admin.cert, key: admin.key },
    ...options,
  });
  await api.start();
  const server = api.address!;
  const write = (name: string, pair: KeyPair) => {
    const b64 = (s: string) => Buffer.from(s).toString("base64");
    const config = {
      apiVersion: "v1",
      kind: "Config",
      clusters: [
        { name: "test", cluster: { server, "certificate-authority-data": b64(pki.ca.cert) } },
      ],
      users: [
        {
          name: "test",
          user: { "client-certificate-data": b64(pair.cert), "client-key-data": b64(pair.key) },
        },
      ],
      contexts: [{ name: "test", context: { cluster: "test", user: "test" } }],
      "current-context": "test",
    };
    const path = join(dir, `${name}.kubeconfig`);
    writeFileSync(path, JSON.stringify(config));
    return path;
  };
  const kubeconfig = write("admin", admin);
  /** Adds apiVersion and kind to a custom resource that lacks them. The kind comes from its CRD. */
  async function withTypeMeta(path: string, body: unknown): Promise<unknown> {
    const [, group = "", version, plural] =
      /^\/apis\/([^/]+)\/([^/]+)\/(?:namespaces\/[^/]+\/)?([^/?]+)/.exec(path) ?? [];
    if (
      !isObject(body) ||
      (body.kind && body.apiVersion) ||
      path.includes("/scale") ||
      resourceKinds.some((kind) => kind.group === group)
    )
      return body;
    const definition = await call(
      "GET",
      `/apis/apiextensions.k8s.io/v1/customresourcedefinitions/${plural}.${group}`,
    );
    return definition.code === 200
      ? { apiVersion: `${group}/${version}`, kind: definition.body.spec.names.kind, ...body }
      : body;
  }
  const call: TestApiServer["call"] = async (method, path, body, type = "application/json") => {
    const response = await fetch(server + path, {
      method,
      headers: { "content-type": type },
      body:
        body === undefined
          ? undefined
          : stringifyJson(
              method === "POST" || method === "PUT" ? await withTypeMeta(path, body) : body,
            ),
      tls: { ca: pki.ca.cert, cert: admin.cert, key: admin.key },
    });
    const isText =
      response.status === 404 && response.headers.get("content-type")?.startsWith("text/plain");
    return {
      code: response.status,
      headers: response.headers,
      body: await (isText ? response.text() : response.json()),
    };
  };
  return {
    api,
    server,
    ca: pki.ca.cert,
    admin,
    pki,
    kubeconfig,
    async kubeconfigFor(user, ...groups) {
      return write(
        user.replaceAll(":", "-"),
        pki.leaf({
          name: `user-${user.replaceAll(":", "-")}`,
          commonName: user,
          organizations: groups,
        }),
      );
    },
    call,
    async kubectl(args, { stdin, fails, kubeconfig: config = kubeconfig } = {}) {
      const child = Bun.spawn(["kubectl", ...args], {
        env: { ...process.env, KUBECONFIG: config, HOME: dir },
        stdin: stdin === undefined ? "ignore" : Buffer.from(stdin),
        stdout: "pipe",
        stderr: "pipe",
      });
      const [out, err, code] = await Promise.all([
        new Response(child.stdout).text(),
        new Response(child.stderr).text(),
        child.exited,
      ]);
      if ((code !== 0) !== (fails ?? false))
        throw new Error(`kubectl ${args.join(" ")} ended with ${code}:\n${out}${err}`);
      return fails ? err : out;
    },
    async [Symbol.asyncDispose]() {
      await api.stop();
      rmSync(dir, { recursive: true, force: true });
    },
  };
}
