import { expect, test } from "bun:test";
import { seeded } from "../../testing/seed.ts";
import { build, caDraft, DAY, HOST, type Issuance } from "./testing/chains.ts";
import { invalidShapes, planWith, serverChain, validShapes } from "./testing/shapes.ts";
import { verifyClient, verifyServer } from "./verify.ts";
import { CertificateError } from "./x509/error.ts";

test.each(Object.keys(validShapes))("a server with %s is accepted", (shape) => {
  const { presented, host, ca } = serverChain(shape);
  expect(verifyServer(presented, host, ca).notAfter).toBeGreaterThan(Date.now());
});

test.each(Object.keys(invalidShapes))("a server with %s is refused", (shape) => {
  const { presented, host, ca } = serverChain(shape);
  expect(() => verifyServer(presented, host, ca)).toThrow(invalidShapes[shape]![1]);
});

test("no certificate, an empty name and an empty bundle are refused", () => {
  const { presented, ca } = serverChain("a plain leaf");
  expect(() => verifyServer([], HOST, ca)).toThrow("sent no certificate");
  expect(() => verifyServer(presented, "", ca)).toThrow("certificate is valid for");
  expect(() => verifyServer(presented, HOST, "no PEM")).toThrow(
    "unable to parse bytes as PEM block",
  );
  expect(() => verifyClient(presented, "")).toThrow("unknown authority");
});

test("a client needs clientAuth and no name, until the first certificate of its chain expires", () => {
  const plan = planWith("clientAuth", "the right extendedKeyUsage", "only a common name");
  plan.intermediates[0]!.notAfter = Math.floor(Date.now() / 1000) * 1000 + DAY;
  const { presented, ca } = build(plan);
  const { notAfter } = verifyClient(presented, ca);
  expect(notAfter).toBe(plan.intermediates[0]!.notAfter);
  expect(() => verifyClient(presented, ca, notAfter + 1)).toThrow("has expired");
  const server = serverChain("the right extendedKeyUsage");
  expect(() => verifyClient(server.presented, server.ca)).toThrow("incompatible key usage");
});

test("a client of version 1 is refused on Deno, which does not check that it has the key", () => {
  const { presented, ca } = build(planWith("clientAuth", "a leaf of version 1"));
  expect(verifyClient(presented, ca).notAfter).toBeGreaterThan(Date.now());
  process.versions.deno = "2";
  try {
    expect(() => verifyClient(presented, ca)).toThrow("issue it again as version 3");
  } finally {
    delete process.versions.deno;
  }
});

test("a change of any byte of a chain is refused", () => {
  const random = seeded();
  const { presented, ca } = serverChain("a permitted subdomain");
  for (const [index, certificate] of presented.entries())
    for (const at of certificate.keys()) {
      const damaged = Uint8Array.from(certificate);
      damaged[at]! ^= 1 + Math.floor(random() * 255);
      expect(() => verifyServer(presented.with(index, damaged), HOST, ca)).toThrow(
        CertificateError,
      );
    }
});

test("GODEBUG=x509negativeserial=1 accepts a negative serial number, and the error names it", () => {
  const { presented, host, ca } = serverChain("a negative serial number");
  const before = process.env.GODEBUG;
  const verifyWith = (setting: string) => () => {
    process.env.GODEBUG = setting;
    return verifyServer(presented, host, ca);
  };
  try {
    expect(verifyWith("http2client=0,x509negativeserial=1")).not.toThrow();
    for (const setting of ["", "x509negativeserial=1,x509negativeserial=0"])
      expect(verifyWith(setting)).toThrow("set GODEBUG=x509negativeserial=1");
  } finally {
    if (before === undefined) delete process.env.GODEBUG;
    else process.env.GODEBUG = before;
  }
});

test("many intermediates of one name end the search (CVE-2018-16875)", () => {
  const plan = planWith("serverAuth", "an intermediate");
  const [middle] = plan.intermediates;
  plan.send = () =>
    Array.from({ length: 40 }, (_, i): Issuance => {
      const namesake = { ...caDraft(`namesake ${i}`), subject: middle!.subject };
      return [namesake, namesake];
    });
  const { presented, ca } = build(plan);
  expect(() => verifyServer(presented, HOST, ca)).toThrow("attempts limit reached");
});
