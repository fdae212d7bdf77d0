// Service account token Secrets and CertificateSigningRequests. The controllers issue the
// credentials with their real RBAC permissions, and the API server must accept them.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import type * as certificates from "../api/gen/certificates/v1.ts";
import type * as core from "../api/gen/core/v1.ts";
import {
  INVALID_SINCE_LABEL,
  LAST_USED_LABEL,
  SERVICE_ACCOUNT_NAME_KEY,
  SERVICE_ACCOUNT_TOKEN_TYPE,
} from "../api/rules/account-secrets.ts";
import { isNotFound } from "../api/status.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import {
  certificateSigningRequests,
  type Resource,
  resource,
  secrets,
  serviceAccounts,
} from "../client/resources.ts";
import { ControllerManager } from "../controllers/mod.ts";
import { generateEcKeys, privatePem } from "../platform/crypto/certificate.ts";
import { signerOf } from "../platform/crypto/x509/algorithms.ts";
import { signedPem, spkiOf } from "../platform/crypto/x509/certificate.ts";
import { constructedTag, der, oid, sequence, Tag } from "../platform/crypto/x509/der.ts";
import { startApiServer, type TestApiServer } from "./api-server.ts";
import { certificateRequest } from "./certificates.ts";
import { eventually, until } from "./until.ts";

let s: TestApiServer;
let manager: ControllerManager;
let accounts: Resource<core.ServiceAccount>;
let tokens: Resource<core.Secret>;
let requests: Resource<certificates.CertificateSigningRequest>;

beforeAll(async () => {
  s = await startApiServer();
  const as = (name: string, ...groups: string[]) =>
    s.api.transport({ name, groups: [...groups, "system:authenticated"] });
  manager = new ControllerManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: as("system:kube-controller-manager"),
    rootCaPem: s.ca,
    tokenKeyPem: s.pki.serviceAccountKeys().privateKey,
    signingCaOf: () => s.pki.ca,
  });
  await manager.start();
  const admin = as("admin", "system:masters");
  accounts = resource(admin, serviceAccounts, "default");
  tokens = resource(admin, secrets, "default");
  requests = resource(admin, certificateSigningRequests);
});
afterAll(async () => {
  await manager?.stop();
  await s?.[Symbol.asyncDispose]();
});

const text = (base64: string | undefined) => Buffer.from(base64 ?? "", "base64").toString();
const gone = (of: Resource<core.Secret>, name: string) =>
  of.get(name).then(
    () => false,
    (error: unknown) => isNotFound(error),
  );

/** Returns a bearer token's user, or the error's status code. */
async function whoIs(token: string): Promise<string | number> {
  const response = await fetch(`${s.server}/apis/authentication.k8s.io/v1/selfsubjectreviews`, {
    method: "POST",
    headers: { "content-type": "application/json", authorization: `Bearer ${token}` },
    body: "{}",
    tls: { ca: s.ca },
  });
  const body = (await response.json()) as { status: { userInfo?: { username: string } } };
  return body.status.userInfo?.username ?? response.status;
}

async function tokenOf(account: string, name: string): Promise<string> {
  await accounts.create({ metadata: { name: account } });
  const metadata = { name, annotations: { [SERVICE_ACCOUNT_NAME_KEY]: account } };
  await tokens.create({ metadata, type: SERVICE_ACCOUNT_TOKEN_TYPE });
  const { data } = await until("the token", async () => {
    const secret = await tokens.get(name);
    return secret.data?.token ? secret : undefined;
  });
  expect(text(data?.["ca.crt"])).toBe(s.ca);
  expect(text(data?.namespace)).toBe("default");
  return text(data?.token);
}

test("a service account token Secret gets a token that is valid until the Secret is deleted", async () => {
  const token = await tokenOf("robot", "robot-token");
  expect(await whoIs(token)).toBe("system:serviceaccount:default:robot");
  expect(
    await until(
      "the day of use",
      async () => (await tokens.get("robot-token")).metadata.labels?.[LAST_USED_LABEL],
    ),
  ).toMatch(/^\d{4}-\d\d-\d\d$/);
  await tokens.patch("robot-token", "merge", {
    metadata: { labels: { [INVALID_SINCE_LABEL]: "2020-01-01" } },
  });
  expect(await whoIs(token)).toBe(401);
  await tokens.patch("robot-token", "merge", {
    metadata: { labels: { [INVALID_SINCE_LABEL]: null } },
  });
  expect(await whoIs(token)).toBe("system:serviceaccount:default:robot");
  await tokens.delete("robot-token");
  expect(await whoIs(token)).toBe(401);
});

test("deleting a service account deletes its tokens, and a missing one gets none", async () => {
  const token = await tokenOf("brief", "brief-token");
  await accounts.delete("brief");
  await until("the end of the Secret", () => gone(tokens, "brief-token"));
  await eventually(async () => expect(await whoIs(token)).toBe(401));
  await tokens.create({
    metadata: { name: "nobody", annotations: { [SERVICE_ACCOUNT_NAME_KEY]: "nobody" } },
    type: SERVICE_ACCOUNT_TOKEN_TYPE,
  });
  await until("the end of the Secret", () => gone(tokens, "nobody"));
});

const conditionsOf = async (name: string) =>
  (await requests.get(name)).status?.conditions?.map((c) => `${c.type} ${c.reason}`) ?? [];

async function createCsr(
  name: string,
  subject: string,
  spec: Partial<certificates.CertificateSigningRequestSpec>,
  as = "admin",
) {
  const groups = as === "admin" ? ["system:masters"] : ["system:authenticated"];
  const csrs = resource(s.api.transport({ name: as, groups }), certificateSigningRequests);
  const request = await certificateRequest(subject);
  const csrSpec: certificates.CertificateSigningRequestSpec = {
    signerName: "kubernetes.io/kube-apiserver-client",
    usages: ["client auth"],
    ...spec,
    request,
  };
  await csrs.create({ metadata: { name }, spec: csrSpec });
}

async function approve(name: string): Promise<void> {
  const status = {
    conditions: [{ type: "Approved", status: "True", reason: "Test", message: "" }],
  };
  await requests.patch(name, "merge", { status }, { subresource: "approval" });
}

const issued = (name: string) =>
  until("the certificate", async () => {
    const { certificate } = (await requests.get(name)).status ?? {};
    return certificate ? new X509Certificate(text(certificate)) : undefined;
  });

test("an approved CSR gets a certificate from the cluster CA, with the requested lifetime", async () => {
  await createCsr("joe", "CN=joe, O=people", { expirationSeconds: 3600 });
  expect((await requests.get("joe")).status?.certificate).toBeUndefined();
  await approve("joe");
  const certificate = await issued("joe");
  expect(certificate.subject.split("\n").sort()).toEqual(["CN=joe", "O=people"]);
  expect(certificate.verify(new X509Certificate(s.ca).publicKey)).toBe(true);
  expect(certificate.ca).toBe(false);
  expect(certificate.keyUsage).toEqual(["1.3.6.1.5.5.7.3.2"]);
  expect(Math.round((certificate.validToDate.getTime() - Date.now()) / 60_000)).toBe(60);
});

test("a signer says why it refuses a request", async () => {
  await createCsr("server", "CN=joe", { usages: ["server auth"] });
  await approve("server");
  await until("the refusal", async () => (await conditionsOf("server")).length === 2);
  expect(await conditionsOf("server")).toEqual(["Approved Test", "Failed SignerValidationFailure"]);
  expect((await requests.get("server")).status?.conditions?.[1]?.message).toBe(
    "invalid usage for client certificate: server auth",
  );
});

test("a new kubelet's CSR is approved only if its user has the RBAC permission", async () => {
  const signerName = "kubernetes.io/kube-apiserver-client-kubelet";
  const kubelet: Partial<certificates.CertificateSigningRequestSpec> = {
    signerName,
    usages: ["digital signature", "client auth"],
  };
  const bind = (name: string, user: string, role: string) =>
    s.call("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", {
      metadata: { name },
      subjects: [{ kind: "User", name: user }],
      roleRef: { kind: "ClusterRole", name: role },
    });
  await bind("asks-1", "joiner", "system:node-bootstrapper");
  await bind("asks-2", "stranger", "system:node-bootstrapper");
  await bind("joins", "joiner", "system:certificates.k8s.io:certificatesigningrequests:nodeclient");
  await createCsr("stranger", "CN=system:node:two, O=system:nodes", kubelet, "stranger");
  await createCsr("joiner", "CN=system:node:one, O=system:nodes", kubelet, "joiner");
  expect((await issued("joiner")).subject).toContain("CN=system:node:one");
  expect(await conditionsOf("joiner")).toEqual(["Approved AutoApproved"]);
  expect(await conditionsOf("stranger")).toEqual([]);
});

test("the user that was approved is the user that is authenticated, however many CNs the request has", async () => {
  const { publicKey, privateKey } = generateEcKeys();
  const rdn = (type: string, value: string) =>
    der(Tag.set, sequence(oid(type), der(Tag.utf8, Buffer.from(value))));
  const subject = sequence(
    rdn("2.5.4.10", "system:nodes"),
    rdn("2.5.4.3", "alice"),
    rdn("2.5.4.3", "system:node:three"),
  );
  const info = sequence(
    der(Tag.integer, Uint8Array.of(0)),
    subject,
    spkiOf(publicKey),
    der(constructedTag(0)),
  );
  const request = Buffer.from(
    signedPem("CERTIFICATE REQUEST", info, signerOf(privateKey)),
  ).toString("base64");
  const signerName = "kubernetes.io/kube-apiserver-client-kubelet";
  await requests.create({
    metadata: { name: "two-names" },
    spec: { signerName, usages: ["digital signature", "client auth"], request },
  });
  const review = await fetch(`${s.server}/apis/authentication.k8s.io/v1/selfsubjectreviews`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: "{}",
    tls: { ca: s.ca, cert: (await issued("two-names")).toString(), key: privatePem(privateKey) },
  });
  expect(await conditionsOf("two-names")).toEqual(["Approved AutoApproved"]);
  expect(await review.json()).toMatchObject({
    status: {
      userInfo: { username: "system:node:three", groups: ["system:nodes", "system:authenticated"] },
    },
  });
});
