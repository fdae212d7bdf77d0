// The port through which Helm reaches a temporary cluster.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { issueCertificate } from "../../platform/crypto/certificate.ts";
import { runtime } from "../../platform/runtime/runtime.ts";
import { randomUUID } from "../../platform/uuid.ts";

const HOST = "127.0.0.1";
const DAY = 86_400_000;
/** Far above the API server's own limit, which has a better message. */
const MAX_BODY_BYTES = 128 * 2 ** 20;

export interface Listener extends AsyncDisposable {
  /** The variables that point Helm at the port. */
  readonly env: Record<string, string>;
}

/** @param directory gets the kubeconfig and Helm's discovery cache */
export function listen(
  handle: (request: Request) => Promise<Response>,
  directory: string,
): Listener {
  const validity = { notBefore: new Date(Date.now() - DAY), notAfter: new Date(Date.now() + DAY) };
  const ca = issueCertificate({ commonName: "kubun-check", isCa: true, ...validity });
  const { cert, key } = issueCertificate(
    { commonName: "kube-apiserver", usages: ["serverAuth"], hosts: [HOST], ...validity },
    ca,
  );
  const token = randomUUID();
  const authenticated = (request: Request) =>
    request.headers.get("authorization") === `Bearer ${token}`
      ? handle(request)
      : new Response("Unauthorized", { status: 401 });
  const server = runtime.serveHttp({ host: HOST, port: 0 }, authenticated, {
    tls: { cert, key },
    idleTimeout: 0,
    maxBodyBytes: MAX_BODY_BYTES,
    // Helm closes its watches at any time, and is killed if a hook cannot end.
    onError: (error) => new Response(error.message, { status: 500 }),
  });
  const name = "kubun-check";
  const cluster = {
    server: `https://${HOST}:${server.port}`,
    "certificate-authority-data": Buffer.from(ca.cert).toString("base64"),
  };
  const config = {
    apiVersion: "v1",
    kind: "Config",
    clusters: [{ name, cluster }],
    users: [{ name, user: { token } }],
    contexts: [{ name, context: { cluster: name, user: name } }],
    "current-context": name,
  };
  const path = join(directory, "kubeconfig");
  writeFileSync(path, JSON.stringify(config), { mode: 0o600 });
  return {
    // By default, Helm sends five requests a second.
    env: {
      KUBECONFIG: path,
      KUBECACHEDIR: directory,
      HELM_QPS: "100000",
      HELM_BURST_LIMIT: "100000",
    },
    [Symbol.asyncDispose]: async () => void (await server.stop()),
  };
}
