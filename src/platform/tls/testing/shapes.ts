// Shapes of certificate chains, with Go's verdict on a server that has each.
// test/differential/certificates/ checks these verdicts against upstream, and combines the shapes.
import { extensions, type KeyUsage } from "../../crypto/x509/certificate.ts";
import { constructedTag, der, oid, sequence, Tag } from "../../crypto/x509/der.ts";
import {
  altNames,
  type BuiltChain,
  basicConstraints,
  build,
  caDraft,
  DAY,
  type Draft,
  dns,
  extension,
  HOST,
  integer,
  nameOf,
  type Plan,
  planOf,
  TRUE,
} from "./chains.ts";

type Change = (plan: Plan) => unknown;
/** Selects a certificate of the plan. */
type Role = (plan: Plan) => Draft;

const leaf: Role = (plan) => plan.leaf;
const root: Role = (plan) => plan.root;
const middle: Role = (plan) => (plan.intermediates[0] ??= caDraft("middle"));
const upper: Role = (plan) => {
  middle(plan);
  plan.intermediates[1] ??= caDraft("upper");
  return plan.intermediates[1];
};

const all =
  (...changes: Change[]): Change =>
  (plan) => {
    for (const change of changes) change(plan);
  };
const set =
  (role: Role, fields: Partial<Draft>): Change =>
  (plan) =>
    Object.assign(role(plan), fields);
const extend =
  (role: Role, added: Draft["extensions"]): Change =>
  (plan) =>
    Object.assign(role(plan).extensions, added);
const alter =
  (fields: Partial<Plan>): Change =>
  (plan) =>
    Object.assign(plan, fields);

const ip = (...bytes: number[]): Uint8Array => der(0x87, Uint8Array.from(bytes));
const email = (address: string): Uint8Array => der(0x81, Buffer.from(address));
const uri = (text: string): Uint8Array => der(0x86, Buffer.from(text));
const directoryName = der(constructedTag(4), nameOf("elsewhere"));

const named = (...names: Uint8Array[]): Change => extend(leaf, { names: altNames(...names) });
const alsoNamed = (name: Uint8Array): Change => named(dns(HOST), name);
const byAddress = alter({ host: "127.0.0.1" });
const keyUsage = (role: Role, ...usages: KeyUsage[]): Change =>
  extend(role, { keyUsage: extensions.keyUsage(usages) });
const keyId = (role: Role, id: number): Change =>
  extend(role, { keyId: extensions.subjectKeyIdentifier(Uint8Array.of(id)) });
const issuerKeyId = (role: Role, id: number): Change =>
  extend(role, { issuerKeyId: extensions.authorityKeyIdentifier(Uint8Array.of(id)) });
const pathLength = (role: Role, length: number): Change =>
  extend(role, { ca: basicConstraints(TRUE, integer(length)) });
const expired = { notAfter: Date.now() - DAY };
const unknown = (isCritical: boolean) => ({
  unknown: extension("1.2.3.4", der(Tag.null), isCritical),
});

const purpose =
  (role: Role, which: "right" | "wrong" | "any" | "unknown"): Change =>
  (plan) => {
    const isServer = (plan.usage === "serverAuth") === (which === "right");
    const ids: Record<string, string> = { any: "2.5.29.37.0", unknown: "1.2.3.5" };
    const id = ids[which] ?? `1.3.6.1.5.5.7.3.${isServer ? 1 : 2}`;
    role(plan).extensions.purpose = extensions.extendedKeyUsage([id]);
  };

const subtrees = (number: number, role: Role, base: Uint8Array, isCritical: boolean): Change =>
  extend(role, {
    constraints: extension(
      "2.5.29.30",
      sequence(der(constructedTag(number), sequence(base))),
      isCritical,
    ),
  });
const permits = (role: Role, base: Uint8Array, isCritical = true): Change =>
  subtrees(0, role, base, isCritical);
const excludes = (role: Role, base: Uint8Array): Change => subtrees(1, role, base, true);

const ANY_POLICY = "2.5.29.32.0";
const policy = (role: Role, id: string): Change =>
  extend(role, { policy: extension("2.5.29.32", sequence(sequence(oid(id))), true) });
const mapsPolicy = (role: Role, from: string, to: string): Change =>
  extend(role, { mapping: extension("2.5.29.33", sequence(sequence(oid(from), oid(to)))) });
const policyRules = (role: Role, ...rules: Uint8Array[]): Change =>
  extend(role, { policyRules: extension("2.5.29.36", sequence(...rules), true) });
const requiresPolicy = (role: Role, skipped = 0): Change =>
  policyRules(role, integer(skipped, 0x80));

const stranger = caDraft("stranger");
const emptySubject = { subject: sequence() };
const rsaRoot = set(root, { keyType: "RSA-2048" });
const trustsLeaf = alter({ trust: (chain) => chain.slice(0, 1) });
const trustsIssuer = alter({ trust: (chain) => chain.slice(1, 2) });
/** Trusts a variant of the root first, and then the root. */
const trustsTwin = (fields: Partial<Draft>): Change =>
  alter({
    trust(chain) {
      const twin = { ...chain.at(-1)![0], ...fields };
      return [[twin, twin], chain.at(-1)!];
    },
  });

export const validShapes: Readonly<Record<string, Change>> = {
  "a plain leaf": all(),
  "an intermediate": middle,
  "two intermediates in reverse order": all(upper, alter({ send: (cas) => cas.toReversed() })),
  "an unrelated certificate among the intermediates": all(
    middle,
    alter({ send: (cas) => [[stranger, stranger], ...cas] }),
  ),
  "an intermediate after one that a stranger has cross-signed": all(
    middle,
    alter({ send: (cas) => [[cas[0]![0], stranger], ...cas] }),
  ),
  "an intermediate after its expired twin": all(
    middle,
    alter({ send: (cas) => [[{ ...cas[0]![0], ...expired }, cas[0]![1]], ...cas] }),
  ),
  "empty subjects, as Pepr makes them": all(
    rsaRoot,
    set(root, emptySubject),
    set(leaf, { ...emptySubject, keyType: "RSA-2048" }),
  ),
  "empty subjects with an intermediate": all(
    ...[root, middle, leaf].map((role) => set(role, emptySubject)),
  ),
  "a leaf with the subject of its CA": set(leaf, { subject: nameOf("root") }),
  "a wrong authorityKeyIdentifier": all(keyId(root, 1), issuerKeyId(leaf, 2)),
  "a wrong authorityKeyIdentifier below an intermediate": all(
    keyId(middle, 1),
    issuerKeyId(leaf, 2),
  ),
  "a trusted leaf": trustsLeaf,
  "a trusted leaf with a forged signature": all(trustsLeaf, set(leaf, { isForged: true })),
  "a trusted intermediate": all(middle, trustsIssuer),
  "a trusted intermediate below an expired root": all(middle, trustsIssuer, set(root, expired)),
  "two roots of one name": trustsTwin({ owner: "twin" }),
  "a root after its expired twin": trustsTwin(expired),
  "a malformed block in the bundle": alter({
    preamble: "text\n-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n",
  }),
  "a root of version 1": set(root, { version: 1 }),
  "a root that is signed with SHA-1": set(root, { hash: "sha1" }),
  "a root with a forged signature": set(root, { isForged: true }),
  "a leaf that is a CA": extend(leaf, { ca: basicConstraints(TRUE) }),
  "a serial number of zero": set(leaf, { serial: [0] }),
  "a serial number of 30 bytes": set(leaf, { serial: Array(30).fill(7) }),
  "a leaf that expires in the year 9999": set(leaf, { notAfter: Date.UTC(9999, 11, 31) }),
  "an asterisk in a PrintableString": set(leaf, { subject: nameOf("*.a", Tag.printable) }),
  "Ed25519 keys": all(set(root, { keyType: "Ed25519" }), set(leaf, { keyType: "Ed25519" })),
  "P-384 and P-521 keys": all(
    set(root, { keyType: "P-384" }),
    set(leaf, { keyType: "P-521", hash: "sha512" }),
  ),
  "a P-224 root": set(root, { keyType: "P-224" }),
  "an RSA root of 1024 bits": set(root, { keyType: "RSA-1024" }),
  "an RSA leaf of 1024 bits": set(leaf, { keyType: "RSA-1024" }),
  "RSASSA-PSS": all(rsaRoot, set(leaf, { saltLength: 32 })),
  "the keyUsage digitalSignature": keyUsage(leaf, "digitalSignature"),
  "a keyUsage without digitalSignature": all(
    set(leaf, { keyType: "RSA-2048" }),
    keyUsage(leaf, "keyEncipherment", "dataEncipherment"),
  ),
  "the right extendedKeyUsage": all(purpose(leaf, "right"), purpose(middle, "right")),
  anyExtendedKeyUsage: purpose(leaf, "any"),
  "a Netscape type for email": extend(leaf, {
    netscape: extension("2.16.840.1.113730.1.1", der(Tag.bitString, Uint8Array.of(5, 0x20))),
  }),
  "an unknown extension": extend(leaf, unknown(false)),
  "a path length that is just enough": all(pathLength(root, 1), pathLength(middle, 0)),
  "a name in upper case": named(dns(HOST.toUpperCase())),
  "a wildcard": named(dns("*.default.svc")),
  "a malformed name beside the right one": alsoNamed(dns("a b..c.")),
  "a URI and an email address": named(dns(HOST), uri("spiffe://a.b/c"), email("not an address")),
  "an IP address": all(byAddress, named(ip(127, 0, 0, 1))),
  "an IPv4-mapped address": all(byAddress, named(ip(...Array(10).fill(0), 255, 255, 127, 0, 0, 1))),
  "a permitted domain": permits(root, dns("default.svc")),
  "a permitted subdomain": permits(middle, dns(".SVC")),
  "an excluded domain that is only a suffix": excludes(root, dns("ault.svc")),
  "a permitted network": all(
    alsoNamed(ip(10, 1, 2, 3)),
    permits(root, ip(10, 0, 0, 0, 255, 0, 0, 0)),
  ),
  "a permitted mailbox": all(alsoNamed(email("a@B.c")), permits(root, email("a@b.c"))),
  "a permitted URI": all(alsoNamed(uri("https://a.b.c:1/d")), permits(root, uri("b.c"))),
  "a directoryName constraint that is not critical": permits(root, directoryName, false),
  "a critical policy": policy(leaf, "1.2.3"),
  "a required policy": all(requiresPolicy(middle), policy(middle, "1.2.3"), policy(leaf, "1.2.3")),
  "a required policy through anyPolicy": all(
    requiresPolicy(middle),
    policy(middle, ANY_POLICY),
    policy(leaf, "1.2.3"),
  ),
  "a mapped policy": all(
    requiresPolicy(middle),
    policy(middle, "1.2.3"),
    mapsPolicy(middle, "1.2.3", "1.2.4"),
    policy(leaf, "1.2.4"),
  ),
  "a policy that is required only further down": requiresPolicy(middle, 2),
  "a policy that only the root requires": requiresPolicy(root),
};

const UNKNOWN = "certificate signed by unknown authority";
const EXPIRED = "certificate has expired or is not yet valid";
const CANNOT_SIGN = "parent certificate cannot sign this kind of certificate";
const CONSTRAINED = "not authorized to sign for this name";
const WRONG_USAGE = "incompatible key usage";
const UNHANDLED = "unhandled critical extension";
const NO_POLICY = "invalid policies";
const WRONG_NAME = `, not ${HOST}`;

/** Each with a part of our error message. */
export const invalidShapes: Readonly<Record<string, readonly [Change, string]>> = {
  "another CA": [alter({ trust: () => [[stranger, stranger]] }), UNKNOWN],
  "a root that only the peer vouches for": [
    (plan) => {
      plan.send = (cas) => [...cas, [plan.root, plan.root]];
      plan.trust = () => [[stranger, stranger]];
    },
    UNKNOWN,
  ],
  "a forged leaf": [set(leaf, { isForged: true }), "verification failure"],
  "a forged intermediate": [set(middle, { isForged: true }), "verification failure"],
  "a forged leaf with empty subjects": [
    all(rsaRoot, set(root, emptySubject), set(leaf, { ...emptySubject, isForged: true })),
    "verification error",
  ],
  "a missing intermediate": [all(middle, alter({ send: () => [] })), UNKNOWN],
  "an issuer in another string type": [
    set(leaf, { issuer: nameOf("root", Tag.printable) }),
    UNKNOWN,
  ],
  "an issuer in upper case": [set(leaf, { issuer: nameOf("ROOT") }), UNKNOWN],
  "an expired leaf": [set(leaf, expired), EXPIRED],
  "an expired leaf that is trusted": [all(trustsLeaf, set(leaf, expired)), EXPIRED],
  "an expired intermediate": [set(middle, expired), EXPIRED],
  "an expired root": [set(root, expired), EXPIRED],
  "a leaf that is not yet valid": [set(leaf, { notBefore: Date.now() + DAY }), EXPIRED],
  "an intermediate that is no CA": [extend(middle, { ca: basicConstraints() }), CANNOT_SIGN],
  "an intermediate without basicConstraints": [extend(middle, { ca: undefined }), CANNOT_SIGN],
  "an intermediate of version 1": [set(middle, { version: 1 }), "not authorized to sign other"],
  "a root with keyCertSign but no basicConstraints": [
    all(extend(root, { ca: undefined }), keyUsage(root, "keyCertSign")),
    CANNOT_SIGN,
  ],
  "a root without keyCertSign": [keyUsage(root, "digitalSignature"), CANNOT_SIGN],
  "an intermediate without keyCertSign": [keyUsage(middle, "cRLSign"), CANNOT_SIGN],
  "a path that is too long for the root": [all(middle, pathLength(root, 0)), "path length"],
  "a path that is too long for an intermediate": [pathLength(upper, 0), "path length"],
  "a path that is too long with a self-issued intermediate": [
    all(set(middle, { subject: nameOf("root") }), pathLength(root, 0)),
    "path length",
  ],
  "SHA-1": [set(leaf, { hash: "sha1" }), "insecure algorithm ECDSA-SHA1"],
  "SHA-1 with RSA": [all(rsaRoot, set(middle, { hash: "sha1" })), "insecure algorithm SHA1-RSA"],
  "RSASSA-PSS with a short salt": [all(rsaRoot, set(leaf, { saltLength: 16 })), "unimplemented"],
  "an RSA root of 768 bits": [set(root, { keyType: "RSA-768" }), "768-bit keys are insecure"],
  "an RSA leaf of 768 bits": [set(leaf, { keyType: "RSA-768" }), "768-bit RSA keys are insecure"],
  "a negative serial number": [set(leaf, { serial: [0x80, 1] }), "negative serial number"],
  "a root with a negative serial number": [
    set(root, { serial: [0x80, 1] }),
    "unable to load root certificates",
  ],
  "an unrelated certificate that is malformed": [
    alter({ send: (cas) => [...cas, [{ ...stranger, serial: [0xf0] }, stranger]] }),
    "negative serial number",
  ],
  "an underscore in a PrintableString": [
    set(leaf, { subject: nameOf("a_b", Tag.printable) }),
    "invalid PrintableString",
  ],
  "a duplicate extension": [
    extend(leaf, { ...unknown(false), again: unknown(false).unknown }),
    "duplicate extension",
  ],
  "a critical subjectKeyIdentifier": [
    extend(leaf, { keyId: extension("2.5.29.14", integer(1, Tag.octetString), true) }),
    "incorrectly marked critical",
  ],
  "an unknown critical extension": [extend(leaf, unknown(true)), UNHANDLED],
  "an unknown critical extension in the root": [extend(root, unknown(true)), UNHANDLED],
  "the wrong extendedKeyUsage": [purpose(leaf, "wrong"), WRONG_USAGE],
  "an unknown extendedKeyUsage": [purpose(leaf, "unknown"), WRONG_USAGE],
  "the wrong extendedKeyUsage in an intermediate": [purpose(middle, "wrong"), WRONG_USAGE],
  "the wrong extendedKeyUsage in the root": [purpose(root, "wrong"), WRONG_USAGE],
  "the wrong extendedKeyUsage in a trusted leaf": [
    all(trustsLeaf, purpose(leaf, "wrong")),
    WRONG_USAGE,
  ],
  "another name": [named(dns("other.default.svc")), WRONG_NAME],
  "another name in a trusted leaf": [all(trustsLeaf, named(dns("other"))), WRONG_NAME],
  "only a common name": [
    all(set(leaf, { subject: nameOf(HOST) }), extend(leaf, { names: undefined })),
    "legacy Common Name",
  ],
  "a common name beside an IP address": [
    all(set(leaf, { subject: nameOf(HOST) }), named(ip(10, 0, 0, 1))),
    "not valid for any names",
  ],
  "a leaf of version 1": [set(leaf, { version: 1, subject: nameOf(HOST) }), "legacy Common Name"],
  "a partial wildcard": [named(dns("h*.default.svc")), WRONG_NAME],
  "a wildcard for two labels": [named(dns("*.svc")), WRONG_NAME],
  "a wildcard in the middle": [named(dns("hook.*.svc")), WRONG_NAME],
  "a name with a final dot": [named(dns(`${HOST}.`)), WRONG_NAME],
  "a name with a NUL": [named(dns(`${HOST}\0.evil`)), WRONG_NAME],
  "an IP address as a DNS name": [all(byAddress, named(dns("127.0.0.1"))), "any IP SANs"],
  "another IP address": [all(byAddress, named(ip(127, 0, 0, 2))), "for 127.0.0.2, not 127.0.0.1"],
  "an IP address of five bytes": [alsoNamed(ip(1, 2, 3, 4, 5)), "IP address of length 5"],
  "a name that is not ASCII": [alsoNamed(dns("é.svc")), "invalid subjectAltName"],
  "a malformed URI": [alsoNamed(uri("https://a b/")), "cannot parse URI"],
  "a domain that is not permitted": [permits(root, dns("other.svc")), CONSTRAINED],
  "a domain of which only subdomains are permitted": [permits(root, dns(`.${HOST}`)), CONSTRAINED],
  "a second name that is not permitted": [
    all(alsoNamed(dns("example.com")), permits(middle, dns("svc"))),
    CONSTRAINED,
  ],
  "an intermediate whose name is not permitted": [
    all(extend(middle, { names: altNames(dns("example.com")) }), permits(root, dns("svc"))),
    CONSTRAINED,
  ],
  "an excluded domain": [excludes(middle, dns("DEFAULT.svc")), CONSTRAINED],
  "a wildcard over an excluded name": [
    all(named(dns("*.default.svc")), excludes(root, dns(HOST))),
    CONSTRAINED,
  ],
  "an excluded network": [
    all(alsoNamed(ip(10, 1, 2, 3)), excludes(root, ip(10, 0, 0, 0, 255, 0, 0, 0))),
    CONSTRAINED,
  ],
  "a mailbox that is not permitted": [
    all(alsoNamed(email("A@b.c")), permits(root, email("a@b.c"))),
    CONSTRAINED,
  ],
  "a URI without a host below constraints": [
    all(alsoNamed(uri("urn:a")), permits(root, uri("b.c"))),
    CONSTRAINED,
  ],
  "a critical directoryName constraint": [excludes(root, directoryName), UNHANDLED],
  "a missing policy": [requiresPolicy(middle), NO_POLICY],
  "a policy that is missing one level down": [requiresPolicy(middle, 1), NO_POLICY],
  "another policy": [
    all(requiresPolicy(middle), policy(middle, "1.2.3"), policy(leaf, "1.2.4")),
    NO_POLICY,
  ],
  "an inhibited anyPolicy": [
    all(
      requiresPolicy(middle),
      policy(middle, "1.2.3"),
      extend(middle, { inhibit: extension("2.5.29.54", integer(0), true) }),
      policy(leaf, ANY_POLICY),
    ),
    NO_POLICY,
  ],
  "an inhibited policy mapping": [
    all(
      policyRules(upper, integer(0, 0x80), integer(0, 0x81)),
      policy(upper, "1.2.3"),
      policy(middle, "1.2.3"),
      mapsPolicy(middle, "1.2.3", "1.2.4"),
      policy(leaf, "1.2.4"),
    ),
    NO_POLICY,
  ],
  "a mapping to anyPolicy": [
    all(policy(middle, "1.2.3"), mapsPolicy(middle, "1.2.3", ANY_POLICY)),
    NO_POLICY,
  ],
};

/** Applies shapes in order. */
export function planWith(usage: Plan["usage"], ...shapes: string[]): Plan {
  const plan = planOf(usage);
  for (const shape of shapes) (validShapes[shape] ?? invalidShapes[shape]![0])(plan);
  return plan;
}

export const serverChain = (shape: string): BuiltChain => build(planWith("serverAuth", shape));
