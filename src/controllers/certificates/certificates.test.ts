import { describe, expect, test } from "bun:test";
import type * as certificates from "../../api/gen/certificates/v1.ts";
import type { CsrIdentity } from "../../platform/crypto/certificate-request.ts";
import { isExpired, signerValidators, signingPolicy } from "./core.ts";

const node: CsrIdentity = {
  commonName: "system:node:one",
  organizations: ["system:nodes"],
  dnsNames: [],
  emailAddresses: [],
  ipAddresses: [],
  uris: [],
};
const client = ["digital signature", "key encipherment", "client auth"];
const server = ["digital signature", "key encipherment", "server auth"];

describe("a signer validates a CSR", () => {
  type Row = [
    signer: keyof typeof signerValidators,
    asked: Partial<CsrIdentity>,
    usages: string[],
    fault: string | undefined,
  ];
  const rows: Row[] = [
    ["kubernetes.io/kube-apiserver-client-kubelet", {}, client, undefined],
    [
      "kubernetes.io/kube-apiserver-client-kubelet",
      {},
      ["client auth", "digital signature"],
      undefined,
    ],
    [
      "kubernetes.io/kube-apiserver-client-kubelet",
      {},
      ["client auth"],
      "usages did not match [client auth digital signature key encipherment]",
    ],
    [
      "kubernetes.io/kube-apiserver-client-kubelet",
      { dnsNames: ["one"] },
      client,
      "DNS subjectAltNames are not allowed",
    ],
    [
      "kubernetes.io/kube-apiserver-client-kubelet",
      { commonName: "one" },
      client,
      "subject common name does not begin with system:node:",
    ],
    [
      "kubernetes.io/kube-apiserver-client-kubelet",
      { organizations: ["system:masters"] },
      client,
      "subject organization is not system:nodes",
    ],
    ["kubernetes.io/kubelet-serving", { ipAddresses: ["192.0.2.1"] }, server, undefined],
    ["kubernetes.io/kubelet-serving", {}, server, "DNS or IP subjectAltName is required"],
    [
      "kubernetes.io/kubelet-serving",
      { dnsNames: ["one"], uris: ["spiffe://a"] },
      server,
      "URI subjectAltNames are not allowed",
    ],
    [
      "kubernetes.io/kube-apiserver-client",
      {},
      ["digital signature"],
      "missing required usage for client certificate: client auth",
    ],
    ["kubernetes.io/legacy-unknown", {}, ["any"], undefined],
  ];
  test.each(rows)("%s %j %j: %s", (signer, overrides, usages, fault) => {
    expect(signerValidators[signer]({ ...node, ...overrides }, usages)).toBe(fault);
  });
});

test("a certificate has the requested duration, between ten minutes and the signer's maximum", () => {
  const [year, now] = [31_536_000_000, Date.parse("2026-01-01T00:00:00Z")];
  const minutes = (expirationSeconds?: number) => {
    const { notBefore, notAfter } = signingPolicy(
      { expirationSeconds } as certificates.CertificateSigningRequestSpec,
      year,
      now,
    );
    return [notBefore, notAfter].map((t) => (t.getTime() - now) / 60_000);
  };
  expect(minutes(60)).toEqual([-5, 10]);
  expect(minutes(7200)).toEqual([-5, 120]);
  expect(minutes(86_400)).toEqual([-5, 24 * 60 - 5]);
  expect(minutes()).toEqual([-5, 365 * 24 * 60 - 5]);
  expect(minutes(10 * 31_536_000)).toEqual(minutes());
});

test("a CSR is deleted an hour after it was decided, or after a day if it is still pending", () => {
  const now = Date.parse("2026-01-02T12:00:00Z");
  const at = (hours: number) => new Date(now - hours * 3_600_000).toISOString();
  const over = (age: number, types: string[], certificate?: string, end?: Date) => {
    const conditions = types.map((type) => ({ type, status: "True", lastUpdateTime: at(age) }));
    const request = {
      metadata: { name: "r", creationTimestamp: at(age) },
      status: { conditions, certificate },
    };
    return isExpired(request as certificates.CertificateSigningRequest, end, now);
  };
  expect([over(23, []), over(25, [])]).toEqual([false, true]);
  expect([over(0.5, ["Denied"]), over(2, ["Denied"])]).toEqual([false, true]);
  expect([over(0.5, ["Approved", "Failed"]), over(2, ["Approved", "Failed"])]).toEqual([
    false,
    true,
  ]);
  expect([over(0.5, ["Approved"], "x"), over(2, ["Approved"], "x"), over(2, ["Approved"])]).toEqual(
    [false, true, false],
  );
  expect(over(0.5, ["Approved"], "x", new Date(now - 1))).toBe(true);
});
