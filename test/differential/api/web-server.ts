// With KUBUN_WEB=1, kubun's side of the comparison is the web build, which Deno serves.

import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { buildWeb } from "../../../scripts/bundles/web-build.ts";
import type { ApiServerOptions } from "../../../src/apiserver/mod.ts";
import { generateEcKeys, privatePem, publicPem } from "../../../src/platform/crypto/certificate.ts";
import type { TestApiServer } from "../../../src/testing/api-server.ts";
import { freePorts } from "../../../src/testing/ports.ts";
import { serveInDeno } from "../../e2e/support/web-runtimes.ts";

export const isWeb = process.env.KUBUN_WEB === "1";

/**
 * The generators of generated.test.ts that need a socket: `fetch` cannot trust the `caBundle` of a
 * conversion webhook.
 */
export const generatorsNeedingSockets: readonly string[] = ["convertedResources"];

/** Starts the web build with the CA and in the directory of another server. */
export async function startWebServer(
  { pki, kubeconfig, call }: TestApiServer,
  options: Partial<ApiServerOptions>,
): Promise<{ server: string } & AsyncDisposable> {
  const dir = join(dirname(kubeconfig), "web");
  await buildWeb({ entrypoints: [join(import.meta.dirname, "testdata/web-app.ts")], outdir: dir });
  // The app sees no client certificates, so it is given the user that upstream derives from the
  // admin's.
  const review = await call("POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", {});
  const { username: name, extra } = review.body.status.userInfo;
  const admin = { name, groups: ["system:masters"], extra };
  const keys = generateEcKeys();
  const serviceAccount = {
    issuer: "https://kubernetes.default.svc",
    signingKeyPem: privatePem(keys.privateKey),
    publicKeysPem: [publicPem(keys.publicKey)],
  };
  writeFileSync(
    join(dir, "app.js"),
    `import { webApp } from "./web-app.js"; export default webApp(${JSON.stringify({ ...options, serviceAccount })}, ${JSON.stringify(admin)});`,
  );
  const port = freePorts(1)[0]!;
  const tls = pki.leaf({ name: "web", commonName: "kube-apiserver", hosts: ["127.0.0.1"] });
  return { server: `https://127.0.0.1:${port}`, ...serveInDeno("app.js", { dir, port, tls }) };
}
