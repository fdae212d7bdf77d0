// Credentials keep the machine's time when a test advances the cluster's clock.
//
// @integration

import { expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { certificateRequest } from "../testing/certificates.ts";
import { Cluster } from "./mod.ts";

const HOUR = 3_600_000;

test("a service account token outlasts an advance of the clock", async () => {
  await using cluster = await Cluster.start();
  const { transport } = cluster.client;
  await cluster.apply({ apiVersion: "v1", kind: "ServiceAccount", metadata: { name: "app" } });
  const account = {
    group: "",
    version: "v1",
    resource: "serviceaccounts",
    namespace: "default",
    name: "app",
  };
  const request = {
    apiVersion: "authentication.k8s.io/v1",
    kind: "TokenRequest",
    metadata: {},
    spec: { expirationSeconds: 600 },
    status: { token: "" },
  };
  const { status } = await transport.create<typeof request>(
    { ...account, subresource: "token" },
    request,
  );
  await cluster.clock.advance(HOUR);
  const review = {
    apiVersion: "authentication.k8s.io/v1",
    kind: "TokenReview",
    metadata: {},
    spec: { token: status.token },
  };
  const reviews = { group: "authentication.k8s.io", version: "v1", resource: "tokenreviews" };
  expect(await transport.create(reviews, review)).toMatchObject({
    status: { authenticated: true },
  });
});

test("a certificate that is signed after an advance of the clock is valid at once", async () => {
  await using cluster = await Cluster.start();
  await cluster.clock.advance(HOUR);
  await cluster.apply({
    apiVersion: "certificates.k8s.io/v1",
    kind: "CertificateSigningRequest",
    metadata: { name: "jane" },
    spec: {
      request: await certificateRequest("CN=jane"),
      signerName: "kubernetes.io/kube-apiserver-client",
      usages: ["client auth"],
      expirationSeconds: 3600,
    },
  });
  const requests = {
    group: "certificates.k8s.io",
    version: "v1",
    resource: "certificatesigningrequests",
  };
  await cluster.client.transport.patch(
    { ...requests, name: "jane", subresource: "approval" },
    "merge",
    {
      status: { conditions: [{ type: "Approved", status: "True" }] },
    },
  );
  const { status } = await cluster.waitFor(
    "certificates.k8s.io/v1/CertificateSigningRequest",
    "jane",
    (csr) => Boolean(csr.status?.certificate),
  );
  const { validFrom, validTo } = new X509Certificate(atob(status!.certificate!));
  expect(Date.parse(validFrom)).toBeLessThan(Date.now());
  expect(Date.parse(validTo)).toBeGreaterThan(Date.now());
  expect(Date.parse(validTo)).toBeLessThanOrEqual(Date.now() + HOUR);
});
