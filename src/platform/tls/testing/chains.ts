// Builds chains of certificates in which every field can be wrong.
import {
  constants,
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  sign,
  X509Certificate,
} from "node:crypto";
import type { KeyPair } from "../../crypto/certificate.ts";
import { bitString, constructedTag, der, oid, sequence, Tag, time } from "../../crypto/x509/der.ts";
import { encodePem } from "../../crypto/x509/pem.ts";
import { subjectField } from "../../crypto/x509/subject.ts";

export const HOST = "hook.default.svc";
export const DAY = 86_400_000;

const keyMakers = {
  "P-224": () => generateKeyPairSync("ec", { namedCurve: "secp224r1" }),
  "P-256": () => generateKeyPairSync("ec", { namedCurve: "prime256v1" }),
  "P-384": () => generateKeyPairSync("ec", { namedCurve: "secp384r1" }),
  "P-521": () => generateKeyPairSync("ec", { namedCurve: "secp521r1" }),
  Ed25519: () => generateKeyPairSync("ed25519"),
  "RSA-768": () => generateKeyPairSync("rsa", { modulusLength: 768 }),
  "RSA-1024": () => generateKeyPairSync("rsa", { modulusLength: 1024 }),
  "RSA-2048": () => generateKeyPairSync("rsa", { modulusLength: 2048 }),
};

export interface Draft {
  /** Drafts with the same owner and key type have the same key. */
  owner: string;
  keyType: keyof typeof keyMakers;
  subject: Uint8Array;
  /** Default: the parent's subject. */
  issuer?: Uint8Array;
  version: 1 | 3;
  serial: number[];
  notBefore: number;
  notAfter: number;
  hash: "sha1" | "sha256" | "sha384" | "sha512";
  /** Signs with RSASSA-PSS and SHA-256, if the parent has an RSA key. */
  saltLength?: number;
  isForged?: boolean;
  /** By any name, so that a later change can replace one. */
  extensions: Record<string, Uint8Array | undefined>;
}

/** A certificate, and the one that signs it. */
export type Issuance = readonly [draft: Draft, parent: Draft];

export interface Plan {
  readonly usage: "serverAuth" | "clientAuth";
  readonly leaf: Draft;
  /** From the leaf's issuer upward. */
  readonly intermediates: Draft[];
  readonly root: Draft;
  /** The name that the client asks for. */
  host: string;
  /** Changes what the peer sends after the leaf. */
  send: (intermediates: Issuance[]) => Issuance[];
  /** Selects the trust anchors from the chain, which ends with the root. */
  trust: (chain: Issuance[]) => Issuance[];
  /** Text before the first trust anchor. */
  preamble: string;
}

export const nameOf = (commonName: string, tag: number = Tag.utf8): Uint8Array =>
  sequence(der(Tag.set, sequence(oid("2.5.4.3"), der(tag, Buffer.from(commonName)))));

export const TRUE: Uint8Array = der(Tag.boolean, Uint8Array.of(0xff));
export const integer = (n: number, tag: number = Tag.integer): Uint8Array =>
  der(tag, Uint8Array.of(n));

export const extension = (id: string, value: Uint8Array, isCritical = false): Uint8Array =>
  sequence(oid(id), ...(isCritical ? [TRUE] : []), der(Tag.octetString, value));

export const dns = (name: string): Uint8Array => der(0x82, Buffer.from(name));
export const altNames = (...names: Uint8Array[]): Uint8Array =>
  extension("2.5.29.17", sequence(...names));
export const basicConstraints = (...fields: Uint8Array[]): Uint8Array =>
  extension("2.5.29.19", sequence(...fields), true);

function draftOf(owner: string, extensions: Draft["extensions"]): Draft {
  return {
    owner,
    keyType: "P-256",
    subject: nameOf(owner),
    version: 3,
    serial: [1],
    notBefore: Date.now() - 2 * DAY,
    notAfter: Date.now() + 2 * DAY,
    hash: "sha256",
    extensions,
  };
}

export const caDraft = (owner: string): Draft => draftOf(owner, { ca: basicConstraints(TRUE) });

/** A valid leaf that a root has signed. */
export const planOf = (usage: Plan["usage"]): Plan => ({
  usage,
  leaf: draftOf("leaf", { names: altNames(dns(HOST)) }),
  intermediates: [],
  root: caDraft("root"),
  host: HOST,
  send: (intermediates) => intermediates,
  trust: (chain) => chain.slice(-1),
  preamble: "",
});

const keys = new Map<string, KeyObject>();

function keyOf({ owner, keyType }: Draft): KeyObject {
  const name = `${owner} ${keyType}`;
  return keys.getOrInsertComputed(name, () => keyMakers[keyType]().privateKey);
}

const rsaIds = { sha1: 5, sha256: 11, sha384: 12, sha512: 13 };
const ecdsaIds = { sha1: "1", sha256: "3.2", sha384: "3.3", sha512: "3.4" };

function signerOf({ hash, saltLength }: Draft, key: KeyObject) {
  if (key.asymmetricKeyType === "ed25519")
    return { algorithm: sequence(oid("1.3.101.112")), hash: null, key };
  if (key.asymmetricKeyType === "ec")
    return { algorithm: sequence(oid(`1.2.840.10045.4.${ecdsaIds[hash]}`)), hash, key };
  const rsa = (n: number, parameters: Uint8Array = der(Tag.null)): Uint8Array =>
    sequence(oid(`1.2.840.113549.1.1.${n}`), parameters);
  if (saltLength === undefined) return { algorithm: rsa(rsaIds[hash]), hash, key };
  const sha256 = sequence(oid("2.16.840.1.101.3.4.2.1"), der(Tag.null));
  const fields = [sha256, rsa(8, sha256), integer(saltLength)];
  return {
    algorithm: rsa(10, sequence(...fields.map((field, n) => der(constructedTag(n), field)))),
    hash: "sha256",
    key: { key, padding: constants.RSA_PKCS1_PSS_PADDING, saltLength },
  };
}

function issue([draft, parent]: Issuance): Buffer {
  const signer = signerOf(draft, keyOf(draft.isForged ? { ...parent, owner: "forger" } : parent));
  const extensions = Object.values(draft.extensions).filter((each) => each !== undefined);
  const hasExtensions = draft.version === 3 && extensions.length > 0;
  const content = sequence(
    ...(draft.version === 3 ? [der(constructedTag(0), integer(2))] : []),
    der(Tag.integer, Uint8Array.from(draft.serial)),
    signer.algorithm,
    draft.issuer ?? parent.subject,
    sequence(time(new Date(draft.notBefore)), time(new Date(draft.notAfter))),
    draft.subject,
    createPublicKey(keyOf(draft)).export({ type: "spki", format: "der" }),
    ...(hasExtensions ? [der(constructedTag(3), sequence(...extensions))] : []),
  );
  return sequence(content, signer.algorithm, bitString(sign(signer.hash, content, signer.key)));
}

export interface BuiltChain extends KeyPair {
  /** `cert` in DER. */
  readonly presented: Uint8Array[];
  readonly ca: string;
  readonly host: string;
}

/** @param root an existing CA that takes the place of the plan's */
export function build(plan: Plan, root?: KeyPair): BuiltChain {
  if (root) {
    plan.root.owner = root.cert;
    plan.root.subject = subjectField(new X509Certificate(root.cert).raw).fullBytes;
    keys.set(`${root.cert} ${plan.root.keyType}`, createPrivateKey(root.key));
  }
  const drafts = [plan.leaf, ...plan.intermediates, plan.root];
  const chain = drafts.map((draft, i): Issuance => [draft, drafts[i + 1] ?? draft]);
  // ECDSA signatures differ each time, but a trusted leaf must equal the one that is sent.
  const issued = new Map<Issuance, Buffer>();
  const derOf = (each: Issuance): Buffer =>
    issued.get(each) ?? issued.set(each, issue(each)).get(each)!;
  const pemOf = (list: Issuance[]): string =>
    list.map((each) => encodePem("CERTIFICATE", derOf(each))).join("");
  const sent = [chain[0]!, ...plan.send(chain.slice(1, -1))];
  return {
    presented: sent.map(derOf),
    cert: pemOf(sent),
    key: String(keyOf(plan.leaf).export({ type: "pkcs8", format: "pem" })),
    ca: plan.preamble + pemOf(plan.trust(chain)),
    host: plan.host,
  };
}
