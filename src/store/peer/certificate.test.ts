import { expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { issueCertificate } from "../../platform/crypto/certificate.ts";
import type { HandlerContext } from "../../rpc/model/types.ts";
import { testPki } from "../../testing/certificates.ts";
import { checkAddress, checkCertificate } from "./certificate.ts";

test("a member's certificate has to have one of the names that are allowed", async () => {
  const pki = testPki();
  const call = async (name: string) => {
    const peerCertificate = new Uint8Array(new X509Certificate(pki.issue(name).cert).raw);
    return { peerCertificate } as HandlerContext;
  };
  const [a, b] = await Promise.all(["a", "b"].map(call));
  const none = {} as HandlerContext;
  const names = { commonNames: ["a", "c"], hosts: [] };
  checkCertificate(none, undefined);
  checkCertificate(none, { commonNames: [], hosts: [] });
  // A repeated check gives the same result.
  for (let i = 0; i < 2; i++) {
    checkCertificate(a!, names);
    expect(() => checkCertificate(b!, names)).toThrow("client certificate authentication failed");
    expect(() => checkCertificate(none, names)).toThrow("client certificate authentication failed");
  }
  // Every test certificate is valid for localhost and 127.0.0.1.
  for (const host of ["localhost", "127.0.0.1"])
    checkCertificate(await call("a"), { commonNames: [], hosts: ["x", host] });
  const elsewhere = await call("b");
  expect(() => checkCertificate(elsewhere, { commonNames: ["b"], hosts: ["elsewhere"] })).toThrow();
});

test("a peer's certificate must name its address, directly or through DNS", async () => {
  for (const host of ["127.0.0.1", "localhost"]) {
    const { cert } = issueCertificate({
      commonName: "a",
      hosts: [host],
      notBefore: new Date(),
      notAfter: new Date(),
    });
    const from = (peer: string) =>
      checkAddress({
        peer,
        peerCertificate: new Uint8Array(new X509Certificate(cert).raw),
      } as HandlerContext);
    await from("127.0.0.1:1");
    await expect(from("127.0.0.2:1")).rejects.toThrow("127.0.0.2 does not match");
  }
});
