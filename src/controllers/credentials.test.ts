// The controllers that approve and sign CSRs, and fill the Secrets of service account tokens.
import { afterEach, beforeEach, expect, test } from "bun:test";
import { certificateSigningRequests, secrets, serviceAccounts } from "../client/resources.ts";
import { issueCertificate } from "../platform/crypto/certificate.ts";
import { certificateRequest } from "../testing/certificates.ts";
import { eventually } from "../testing/until.ts";
import { Cluster } from "./testing.ts";

const ca = issueCertificate({
  commonName: "ca",
  isCa: true,
  notBefore: new Date(0),
  notAfter: new Date("2099-01-01"),
});
const NODE = "O=system:nodes, CN=system:node:a";
let cluster: Cluster;

beforeEach(async () => {
  cluster = new Cluster(["csrapproving", "csrsigning", "serviceaccount-token"], {
    tokenKeyPem: ca.key,
    rootCaPem: ca.cert,
    signingCaOf: (signer) => (signer.endsWith("serving") ? undefined : ca),
  });
  const create = cluster.api.create.bind(cluster.api);
  cluster.api.create = async (target, object) =>
    target.resource === "subjectaccessreviews"
      ? ({ status: { allowed: JSON.stringify(object).includes("bootstrap") } } as never)
      : create(target, object);
  await cluster.start();
});
afterEach(() => cluster.stop());

test.each<[subject: string, spec: object, before: string[], after: string[]]>([
  [NODE, {}, [], ["Approved", "issued"]],
  [NODE, { username: "stranger" }, [], []],
  [NODE, { signerName: "kubernetes.io/kube-apiserver-client" }, [], []],
  ["CN=user", {}, [], []],
  [NODE, {}, ["Denied"], ["Denied"]],
  ["CN=user", {}, ["Approved"], ["Approved", "Failed"]],
  [NODE, { signerName: "example.com/own" }, ["Approved"], ["Approved"]],
  [NODE, { signerName: "kubernetes.io/kubelet-serving" }, ["Approved"], ["Approved"]],
])("a CSR for %s with %j goes from %j to %j", async (subject, changes, before, after) => {
  await cluster.api.create(certificateSigningRequests, {
    metadata: { name: "a" },
    spec: {
      request: await certificateRequest(subject),
      username: "bootstrap",
      signerName: "kubernetes.io/kube-apiserver-client-kubelet",
      usages: ["digital signature", "client auth"],
      ...changes,
    },
    ...(before.length > 0 && {
      status: { conditions: before.map((type) => ({ type, status: "True" })) },
    }),
  });
  await cluster.api.idle();
  const { conditions = [], certificate } =
    cluster.list(certificateSigningRequests)[0]!.status ?? {};
  expect([...conditions.map(({ type }) => type), ...(certificate ? ["issued"] : [])]).toEqual(
    after,
  );
});

test("a token's Secret is filled once, and lasts as long as its own service account", async () => {
  const { api } = cluster;
  const account = { ...serviceAccounts, namespace: "ns", name: "robot" };
  await api.create(account, {
    metadata: { name: "robot" },
    secrets: [{ name: "own" }, { name: "earlier" }],
  });
  for (const [name, uid] of [
    ["own", ""],
    ["earlier", "other"],
  ])
    await api.create(
      { ...secrets, namespace: "ns" },
      {
        metadata: {
          name,
          annotations: {
            "kubernetes.io/service-account.name": "robot",
            "kubernetes.io/service-account.uid": uid,
          },
        },
        type: "kubernetes.io/service-account-token",
      },
    );
  await eventually(() =>
    expect(cluster.list(secrets).map(({ data = {} }) => Object.keys(data).sort())).toEqual([
      ["ca.crt", "namespace", "token"],
    ]),
  );
  await api.idle();
  expect(cluster.list(serviceAccounts)[0]!.secrets).toHaveLength(2);
  expect(cluster.writes).toBe(2);
  await api.delete(account);
  await eventually(() => expect(cluster.list(secrets)).toEqual([]));
});

test("a deleted token leaves the list of its own service account only", async () => {
  const { api } = cluster;
  for (const name of ["robot", "other"])
    await api.create(
      { ...serviceAccounts, namespace: "ns" },
      { metadata: { name }, secrets: [{ name: "token" }] },
    );
  const token = { ...secrets, namespace: "ns", name: "token" };
  await api.create(token, {
    metadata: { name: "token", annotations: { "kubernetes.io/service-account.name": "robot" } },
    type: "kubernetes.io/service-account-token",
  });
  await eventually(() => expect(cluster.list(secrets)[0]!.data).toBeDefined());
  await api.delete(token);
  await api.idle();
  expect(cluster.list(serviceAccounts).map((account) => account.secrets?.length)).toEqual([0, 1]);
});
