// A node joins by a bootstrap token and renews its certificate, with the apiserver and the
// controllers that approve and sign.
//
// @integration

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DEFAULT_VERSION } from "../api/version.ts";
import { HttpTransport } from "../client/http.ts";
import { ControllerManager } from "../controllers/mod.ts";
import { ClientCertificate } from "../kubelet/certificates/client-certificate.ts";
import { kubeletRequest, requestCertificate } from "../kubelet/certificates/request.ts";
import { ServingCertificate } from "../kubelet/certificates/serving-certificate.ts";
import type { KeyPair } from "../platform/crypto/certificate.ts";
import { startApiServer, type TestApiServer } from "./api-server.ts";
import { lacks } from "./needs.ts";
import { until } from "./until.ts";

const DAY = 86_400_000;
const ROLE = "system:certificates.k8s.io:certificatesigningrequests";
const dir = mkdtempSync(join(tmpdir(), "kubun-joining-"));
const bootstrapKubeconfig = join(dir, "bootstrap");
const end = new AbortController();
let s: TestApiServer;
let manager: ControllerManager;

describe.skipIf(lacks("kubectl"))("with a real API server", () => {
  beforeAll(async () => {
    s = await startApiServer({
      bootstrapTokens: true,
      tokens: [{ token: "guest", user: "guest", groups: ["guests"] }],
    });
    manager = new ControllerManager({
      kubernetesVersion: DEFAULT_VERSION,
      transport: s.api.transport({
        name: "system:kube-controller-manager",
        groups: ["system:authenticated"],
      }),
      signingCaOf: () => s.pki.ca,
    });
    await manager.start();
    await s.call("POST", "/api/v1/namespaces/kube-system/secrets", {
      metadata: { name: "bootstrap-token-abcdef" },
      type: "bootstrap.kubernetes.io/token",
      stringData: {
        "token-id": "abcdef",
        "token-secret": "0123456789abcdef",
        "usage-bootstrap-authentication": "true",
      },
    });
    const bind = (name: string, role: string, ...groups: string[]) =>
      s.kubectl([
        "create",
        "clusterrolebinding",
        name,
        `--clusterrole=${role}`,
        ...groups.map((group) => `--group=${group}`),
      ]);
    await bind("ask", "system:node-bootstrapper", "system:bootstrappers", "system:nodes", "guests");
    await bind("join", `${ROLE}:nodeclient`, "system:bootstrappers");
    await bind("renew", `${ROLE}:selfnodeclient`, "system:nodes");
    const cluster = { server: s.server, "certificate-authority-data": btoa(s.ca) };
    writeFileSync(
      bootstrapKubeconfig,
      JSON.stringify({
        clusters: [{ cluster }],
        users: [{ user: { token: "abcdef.0123456789abcdef" } }],
      }),
    );
  });
  afterAll(async () => {
    end.abort();
    await manager?.stop();
    await s?.[Symbol.asyncDispose]();
    rmSync(dir, { recursive: true, force: true });
  });

  const certificateOf = (nodeName: string, kubeconfig = join(dir, nodeName, "kubeconfig")) =>
    new ClientCertificate({
      kubernetesVersion: DEFAULT_VERSION,
      nodeName,
      kubeconfig,
      bootstrapKubeconfig,
      certDir: join(dir, nodeName, "pki"),
      signal: end.signal,
    });

  /** The users who have created CSRs since the last call. */
  async function requesters(): Promise<string> {
    const names = await s.kubectl(["get", "csr", "-o", "jsonpath={.items[*].spec.username}"]);
    await s.kubectl(["delete", "csr", "--all"]);
    return names.trim();
  }

  async function userOf(transport: HttpTransport) {
    const reviews = {
      group: "authentication.k8s.io",
      version: "v1",
      resource: "selfsubjectreviews",
    };
    return (
      await transport.create<{ status: { userInfo: { username: string; extra: object } } }>(
        reviews,
        {},
      )
    ).status.userInfo;
  }

  test("a node bootstraps once with a token, and then uses its own kubeconfig", async () => {
    await certificateOf("one").loadOrBootstrap();
    const again = new HttpTransport(await certificateOf("one").loadOrBootstrap());
    expect((await userOf(again)).username).toBe("system:node:one");
    expect(await requesters()).toBe("system:bootstrap:abcdef");
    expect(
      await s.kubectl(["auth", "whoami"], { kubeconfig: join(dir, "one/kubeconfig") }),
    ).toContain("system:node:one");
    expect(statSync(join(dir, "one/pki/kubelet-client-current.pem")).mode & 0o777).toBe(0o600);
  });

  test("a node renews its certificate near expiry, and uses the new one immediately and after a restart", async () => {
    const kubeconfig = await s.kubeconfigFor("system:node:two", "system:nodes");
    const certificate = certificateOf("two", kubeconfig);
    const config = await certificate.loadOrBootstrap();
    const transport = new HttpTransport(config);
    const before = await userOf(transport);
    expect(await certificate.renew()).toBeUndefined();
    transport.useCertificate(
      (await certificate.renew(new X509Certificate(config.cert!).validToDate.getTime() - DAY))!,
    );
    expect(await requesters()).toBe("system:node:two");
    const now = await userOf(transport);
    expect(now.username).toBe(before.username);
    expect(now.extra).not.toEqual(before.extra);
    expect(
      await userOf(new HttpTransport(await certificateOf("two", kubeconfig).loadOrBootstrap())),
    ).toEqual(now);
  });

  test("a node whose certificate has expired bootstraps again", async () => {
    const certificate = certificateOf("three");
    await certificate.loadOrBootstrap();
    await certificate.renew(Date.now() + 400 * DAY);
    await certificateOf("three").loadOrBootstrap(Date.now() + 400 * DAY);
    expect((await requesters()).split(" ")).toEqual(Array(3).fill("system:bootstrap:abcdef"));
  });

  test("a denied CSR is reported", async () => {
    const outcome = requestCertificate(
      new HttpTransport({ server: s.server, ca: s.ca, token: "guest" }),
      kubeletRequest("four"),
      end.signal,
    ).catch(String);
    const name = await until("the request", async () =>
      (await s.kubectl(["get", "csr", "-o", "name"])).trim(),
    );
    await s.kubectl(["certificate", "deny", name]);
    expect(await outcome).toMatch(/CertificateSigningRequest csr-\w+ is Denied/);
    await requesters();
  });

  test("the serving certificate is requested once, and again near expiry or when the node's address changes", async () => {
    const used: KeyPair[] = [];
    const certificate = (...hosts: string[]) =>
      new ServingCertificate({
        transport: s.api.transport({
          name: "system:node:five",
          groups: ["system:nodes", "system:authenticated"],
        }),
        nodeName: "five",
        hosts: () => hosts,
        certDir: join(dir, "five"),
        signal: end.signal,
        onCertificate: async (pair) => void used.push(pair),
      });
    async function approved(renewal: Promise<void>): Promise<X509Certificate> {
      const name = await until("the request", async () =>
        (await s.kubectl(["get", "csr", "-o", "name"])).trim(),
      );
      await s.kubectl(["certificate", "approve", name]);
      await renewal;
      expect(await requesters()).toBe("system:node:five");
      return new X509Certificate(used.at(-1)!.cert);
    }
    const first = await approved(certificate("five", "192.0.2.5", "2001:db8::5").renew());
    expect(first.verify(new X509Certificate(s.ca).publicKey)).toBe(true);
    expect([first.checkHost("five"), first.checkIP("192.0.2.5")]).toEqual(["five", "192.0.2.5"]);

    const restarted = certificate("five", "192.0.2.5", "2001:db8::5");
    await restarted.renew();
    expect(new X509Certificate(used.at(-1)!.cert).serialNumber).toBe(first.serialNumber);
    expect(
      (await approved(restarted.renew(first.validToDate.getTime() - DAY))).serialNumber,
    ).not.toBe(first.serialNumber);
    expect((await approved(certificate("five", "192.0.2.6").renew())).checkIP("192.0.2.6")).toBe(
      "192.0.2.6",
    );
  });
});
