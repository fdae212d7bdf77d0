// kubun's API server and upstream's behind one interface.
import { generateKeyPairSync } from "node:crypto";
import { Authentication } from "../../src/apiserver/auth/tokens/mod.ts";
import { Encryption } from "../../src/apiserver/encryption/mod.ts";
import {
  type RawRequest,
  type RawResponse,
  send,
} from "../../src/apiserver/testing/raw-requests.ts";
import { OffsetClock } from "../../src/client/offset-clock.ts";
import { startApiServer } from "../../src/testing/api-server.ts";
import { testPki } from "../../src/testing/certificates.ts";
import type { RealEtcd } from "../../src/testing/etcd.ts";
import { freePort } from "../../src/testing/ports.ts";
import { upstream } from "../e2e/support/upstream.ts";
import { Fixture, settles } from "./cases.ts";

export interface Server extends AsyncDisposable {
  send(request: RawRequest): Promise<RawResponse>;
  /** Advances the server's clock, if the test controls it. */
  skip(ms: number): Promise<void>;
}

export type Serve = (
  etcd: RealEtcd,
  files: { encryption?: string; authentication?: string },
) => Promise<Server>;

export const serveKubun: Serve = async (etcd, { encryption, authentication }) => {
  const timing = { clock: new OffsetClock(), interval: 50 };
  const server = await startApiServer({
    store: etcd.client(),
    encryption: encryption
      ? await Encryption.open({ path: encryption, reload: true, ...timing })
      : undefined,
    authentication: authentication
      ? await Authentication.open({ path: authentication, serviceAccountIssuers: [], ...timing })
      : undefined,
  });
  return {
    ...server,
    send: (request) => send(server, request),
    skip: (ms) => timing.clock.advance(ms),
  };
};

export const serveUpstream: Serve = async (etcd, { encryption, authentication }) => {
  await using fixture = new Fixture();
  const [pki, port] = [testPki(), freePort()];
  const admin = pki.issue("admin", "system:masters");
  const signingKey = generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey.export({
    type: "sec1",
    format: "pem",
  });
  const flags = {
    "etcd-servers": `http://${etcd.endpoint}`,
    "bind-address": "127.0.0.1",
    "advertise-address": "192.0.2.1",
    "secure-port": port,
    "tls-cert-file": fixture.file("tls.crt", admin.cert),
    "tls-private-key-file": fixture.file("tls.key", admin.key),
    "client-ca-file": fixture.file("ca.crt", pki.ca),
    "service-account-issuer": "https://kubernetes.default.svc",
    "service-account-signing-key-file": fixture.file("sa.key", signingKey),
    "service-account-key-file": fixture.file("sa.key", signingKey),
    "service-cluster-ip-range": "10.96.0.0/16",
    "encryption-provider-config": encryption ?? "",
    "encryption-provider-config-automatic-reload": encryption !== undefined,
    "authentication-config": authentication ?? "",
  };
  const log = Bun.file(fixture.file("log", ""));
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const child = Bun.spawn([upstream("kube-apiserver"), ...args], {
    stdout: "ignore",
    stderr: log,
    env: { GOGC: "400" },
  });
  fixture.defer(async () => {
    child.kill("SIGKILL");
    await child.exited;
  });
  const request: Server["send"] = async (raw) => {
    if (child.exitCode !== null)
      throw new Error(`kube-apiserver exited:\n${(await log.text()).slice(-3000)}`);
    return send({ server: `https://127.0.0.1:${port}`, ca: pki.ca, admin }, raw).catch(() => ({
      code: 0,
      text: "",
      warnings: "",
    }));
  };
  await settles(
    "start",
    async () => String((await request({ method: "GET", path: "/api/v1/namespaces/default" })).code),
    "200",
  );
  const owned = fixture.move();
  return { send: request, skip: async () => {}, [Symbol.asyncDispose]: () => owned.disposeAsync() };
};

/** Waits until a reload of a configuration file has ended with this status. */
export function reloadEnds(
  server: Server,
  kind: string,
  status: "success" | "failure",
): Promise<void> {
  const metrics = async (): Promise<string> => {
    await server.skip(10_000);
    return (
      (await server.send({ method: "GET", path: "/metrics" })).text
        .match(/^.*_reloads_total\{.*$/gm)
        ?.join("\n") ?? ""
    );
  };
  return settles(
    "reload",
    metrics,
    new RegExp(`${kind}_config_controller_automatic_reloads_total.*"${status}"`),
  );
}
