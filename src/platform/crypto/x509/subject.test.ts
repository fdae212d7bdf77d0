import "reflect-metadata";
import { expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { Pkcs10CertificateRequest, SubjectAlternativeNameExtension } from "@peculiar/x509";
import { corruptBytes } from "../../../testing/damaged.ts";
import { rounds, seed, seeded } from "../../../testing/seed.ts";
import { generateEcKeys, issueCertificate } from "../certificate.ts";
import {
  type CsrIdentity,
  parseCsr,
  type SigningOptions,
  signCsr,
} from "../certificate-request.ts";
import { signerOf } from "./algorithms.ts";
import { extensions, signCertificate, signedPem, spkiOf } from "./certificate.ts";
import { constructedTag, der, oid, sequence, Tag } from "./der.ts";
import { encodeAltNames } from "./names.ts";
import { subjectOf } from "./subject.ts";

const { publicKey, privateKey } = generateEcKeys();
const times = {
  notBefore: new Date(Date.now() - 60_000),
  notAfter: new Date(Date.now() + 3_600_000),
};
const granted: SigningOptions = { keyUsages: [], extendedUsages: [], ...times };
const ca = issueCertificate({ commonName: "ca", isCa: true, ...times });
const types = { CN: "2.5.4.3", O: "2.5.4.10", OU: "2.5.4.11", email: "1.2.840.113549.1.9.1" };

const attribute = (
  type: keyof typeof types,
  value: string | Uint8Array,
  tag: number = Tag.utf8,
): Buffer => sequence(oid(types[type]), der(tag, Buffer.from(value)));
const bmp = (text: string): Buffer => Buffer.from(text, "utf16le").swap16();
const name = (...rdns: (Buffer | Buffer[])[]): Buffer =>
  sequence(...rdns.map((rdn) => der(Tag.set, ...[rdn].flat())));
const alternativeNames = (...hosts: string[]): Buffer =>
  extensions.subjectAlternativeName(encodeAltNames(hosts));
const wanted = (...list: Buffer[]): Buffer =>
  sequence(oid("1.2.840.113549.1.9.14"), der(Tag.set, sequence(...list)));

function request(subject: Buffer, ...attributes: Buffer[]): string {
  const info = sequence(
    der(Tag.integer, Uint8Array.of(0)),
    subject,
    spkiOf(publicKey),
    der(constructedTag(0), ...attributes),
  );
  return signedPem("CERTIFICATE REQUEST", info, signerOf(privateKey));
}

const bytesOf = (pem: string): Buffer => Buffer.from(pem.replace(/-----.*-----/g, ""), "base64");

/** A certificate of an outside CA that copies the subject as it is. */
const certificate = (subject: Buffer): Buffer =>
  bytesOf(
    signCertificate(
      { subject, issuer: name(), publicKey: spkiOf(publicKey), extensions: [], ...times },
      privateKey,
    ),
  );

test.each([
  [
    "two CNs",
    name(attribute("CN", "alice"), attribute("O", "a"), attribute("CN", "n1")),
    "n1",
    ["a"],
  ],
  [
    "a multi-valued RDN",
    name([attribute("CN", "x"), attribute("O", "a"), attribute("O", "b"), attribute("CN", "y")]),
    "y",
    ["a", "b"],
  ],
  ["an empty last CN", name(attribute("CN", "alice"), attribute("CN", "")), "", []],
  [
    "a line break in another attribute",
    name(attribute("CN", "me"), attribute("OU", "x\nCN=root")),
    "me",
    [],
  ],
  ["characters that RFC 4514 escapes", name(attribute("CN", "a,b+c\\d")), "a,b+c\\d", []],
  ["a NUL", name(attribute("CN", "root\0x")), "root\0x", []],
  ["a byte order mark", name(attribute("O", "\ufeffsystem:masters")), "", ["\ufeffsystem:masters"]],
  [
    "a BMPString with a terminator",
    name(attribute("O", bmp("system:masters\0"), Tag.bmp)),
    "",
    ["system:masters"],
  ],
  ["a T61String", name(attribute("CN", Uint8Array.of(0x72, 0xe9), Tag.t61)), "ré", []],
  [
    "PrintableString and IA5String",
    name(attribute("CN", "*.a", Tag.printable), attribute("O", "a@b", Tag.ia5)),
    "*.a",
    ["a@b"],
  ],
])(
  "a subject with %s is the same identity in the CSR and in any certificate",
  (_, subject, commonName, organizations) => {
    const identity = { commonName, organizations };
    expect(parseCsr(request(subject))).toMatchObject(identity);
    expect(subjectOf(bytesOf(signCsr(request(subject), granted, ca)))).toEqual(identity);
    expect(subjectOf(certificate(subject))).toEqual(identity);
  },
);

test("the signer issues one CN and no attribute that approvers do not look at", () => {
  const subject = name(
    attribute("CN", "alice"),
    attribute("email", "a@b"),
    attribute("CN", "n1"),
    attribute("OU", "u"),
    attribute("O", "o"),
  );
  expect(new X509Certificate(signCsr(request(subject), granted, ca)).subject).toBe(
    "O=o\nOU=u\nCN=n1",
  );
});

test.each([
  ["invalid UTF-8", attribute("O", Uint8Array.of(0xc1, 0xa1))],
  ["a UniversalString", attribute("O", Uint8Array.of(0, 0, 0, 0x61), 0x1c)],
  ["an OCTET STRING", attribute("O", "a", Tag.octetString)],
  ["a constructed string", attribute("O", der(Tag.utf8, Buffer.from("a")), 0x2c)],
  ["a surrogate in a BMPString", attribute("O", bmp("😀"), Tag.bmp)],
  ["an @ in a PrintableString", attribute("O", "a@b", Tag.printable)],
  [
    "a padded OID",
    sequence(der(Tag.oid, Uint8Array.of(0x55, 0x04, 0x80, 0x0a)), der(Tag.utf8, Buffer.from("a"))),
  ],
  ["a padded length", sequence(oid(types.O), Uint8Array.of(Tag.utf8, 0x81, 1, 0x61))],
])("a subject with %s is refused in a CSR and identifies no user in a certificate", (_, bad) => {
  const subject = name(attribute("CN", "me"), bad);
  expect(() => parseCsr(request(subject))).toThrow();
  expect(() => signCsr(request(subject), granted, ca)).toThrow();
  expect(subjectOf(certificate(subject))).toEqual({ commonName: "", organizations: [] });
});

test("a CSR with two lists of alternative names is refused", () => {
  const [a, b] = [alternativeNames("a"), alternativeNames("b")];
  expect(() => parseCsr(request(name(), wanted(a, b)))).toThrow("duplicate extension");
  expect(() => parseCsr(request(name(), wanted(a), wanted(b)))).toThrow("duplicate extension");
});

function attempt<T>(parse: () => T): T | undefined {
  try {
    return parse();
  } catch {
    return undefined;
  }
}

function byLibrary(
  bytes: Uint8Array,
): Pick<CsrIdentity, "commonName" | "organizations"> & { dnsNames?: string[] } {
  const parsed = new Pkcs10CertificateRequest(Uint8Array.from(bytes));
  const names = parsed.extensions.find((e) => e instanceof SubjectAlternativeNameExtension);
  return {
    commonName: parsed.subjectName.getField("CN").at(-1) ?? "",
    organizations: parsed.subjectName.getField("O"),
    ...(names && {
      dnsNames: names.names.items.filter((n) => n.type === "dns").map((n) => n.value),
    }),
  };
}

test(`random and damaged CSRs are refused, or read as @peculiar/x509 reads them (seed ${seed})`, () => {
  const random = seeded();
  const pick = <T>(...items: T[]): T => items[Math.floor(random() * items.length)]!;
  const some = <T>(max: number, make: () => T): T[] =>
    Array.from({ length: 1 + Math.floor(random() * max) }, make);
  const any = () => {
    const [text, tag] = [
      pick("alice", "system:node:n1", "system:masters", "a b"),
      pick<number>(Tag.utf8, Tag.printable, Tag.ia5, Tag.bmp),
    ];
    return attribute(pick("CN", "O", "OU"), tag === Tag.bmp ? bmp(text) : text, tag);
  };
  let compared = 0;
  for (let i = 0; i < rounds(100); i++) {
    const pem = request(
      name(...some(4, () => some(2, any))),
      wanted(alternativeNames(...some(3, () => pick("a.example", "10.0.0.1")))),
    );
    const good = bytesOf(pem);
    expect(parseCsr(pem)).toMatchObject(byLibrary(good));
    expect(parseCsr(pem)).toMatchObject(subjectOf(bytesOf(signCsr(pem, granted, ca))));
    for (let k = 0; k < 5; k++) {
      const bytes = corruptBytes(good, random);
      const text = `-----BEGIN CERTIFICATE REQUEST-----\n${Buffer.from(bytes).toString("base64")}\n-----END CERTIFICATE REQUEST-----\n`;
      const ours = attempt(() => parseCsr(text));
      const theirs = ours && attempt(() => byLibrary(bytes));
      // The library keeps the terminator of a BMPString, which Go removes. The cases above cover
      // NULs.
      if (
        !theirs ||
        [theirs.commonName, ...theirs.organizations].some((text) => text.endsWith("\0"))
      )
        continue;
      compared++;
      expect(ours).toMatchObject(theirs);
    }
  }
  expect(compared).toBeGreaterThan(rounds(50));
});
