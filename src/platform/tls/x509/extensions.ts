// The extensions of a certificate that affect its verification (RFC 5280, section 4.2).

import { bytesOfIp } from "./addresses.ts";
import { constructedTag, type Element, oidOf, parseElements, primitiveTag, Tag } from "./der.ts";
import {
  countNames,
  hostOfUri,
  isDomainConstraint,
  mailboxOf,
  type Names,
  namesOf,
} from "./names.ts";
import {
  bitsOf,
  booleanOf,
  childrenOf,
  expectTag,
  integerOf,
  latin1,
  takeOptional,
} from "./values.ts";

export interface Extensions {
  basicConstraints?: { readonly isCa: boolean; readonly maxPathLength: number };
  /** False if keyUsage names some usages, but not keyCertSign. */
  maySignCertificates?: boolean;
  /** Object identifiers. */
  extendedKeyUsages?: readonly string[];
  altNames?: Names & { readonly encoded: string };
  nameConstraints?: { readonly permitted: Names; readonly excluded: Names };
  /** A policy is the content of its object identifier, whose numbers can be of any size. */
  policies?: readonly string[];
  policyMappings?: readonly (readonly [issuer: string, subject: string])[];
  /** These three count the certificates that may follow before the rule applies. */
  requireExplicitPolicy?: number | undefined;
  inhibitPolicyMapping?: number | undefined;
  inhibitAnyPolicy?: number | undefined;
  /** The first critical extension that is unknown, or has content that cannot be verified. */
  unhandled?: string;
}

/** What an extension contributes. `isPartial` means that it has content of an unknown kind. */
type Parsed = Extensions & { isPartial?: boolean };

function basicConstraints(value: Element): Parsed {
  const fields = childrenOf(value);
  const flag = takeOptional(fields, Tag.boolean);
  const length = takeOptional(fields, Tag.integer);
  const maxPathLength = length ? Number(integerOf(length)) : Number.POSITIVE_INFINITY;
  if (maxPathLength < 0) throw new Error("negative pathLenConstraint");
  return { basicConstraints: { isCa: flag !== undefined && booleanOf(flag), maxPathLength } };
}

const KEY_CERT_SIGN = 0x04;

function keyUsage(value: Element): Parsed {
  const [first = 0, second = 0] = bitsOf(value).bytes;
  const isEmpty = first === 0 && second < 0x80;
  return { maySignCertificates: isEmpty || (first & KEY_CERT_SIGN) !== 0 };
}

function subjectAltName(value: Element): Parsed {
  const names = namesOf(childrenOf(value));
  for (const uri of names.uris) hostOfUri(uri);
  for (const { length } of names.addresses)
    if (length !== 4 && length !== 16) throw new Error(`IP address of length ${length}`);
  return {
    altNames: { ...names, encoded: latin1(value.fullBytes) },
    isPartial: countNames(names) === 0,
  };
}

function isNetwork(bytes: Uint8Array): boolean {
  if (bytes.length !== 8 && bytes.length !== 32) return false;
  const mask = bytes.subarray(bytes.length / 2);
  return !Array.from(mask, (byte) => byte.toString(2).padStart(8, "0"))
    .join("")
    .includes("01");
}

function constraintsOf(bases: readonly Element[]): Names {
  const names = namesOf(bases);
  const emailDomains = names.emails.filter((email) => !email.includes("@"));
  for (const email of names.emails) if (email.includes("@")) mailboxOf(email);
  const isValid =
    [...names.dnsNames, ...names.uris, ...emailDomains].every(isDomainConstraint) &&
    names.uris.every((domain) => !bytesOfIp(domain)) &&
    names.addresses.every(isNetwork);
  if (!isValid) throw new Error("malformed constraint");
  return names;
}

function nameConstraints(value: Element): Parsed {
  const fields = childrenOf(value);
  const takeBases = (number: number): Element[] => {
    const subtrees = takeOptional(fields, constructedTag(number));
    return parseElements(subtrees?.content ?? new Uint8Array()).map((one) => childrenOf(one)[0]!);
  };
  const permittedBases = takeBases(0);
  const excludedBases = takeBases(1);
  const count = permittedBases.length + excludedBases.length;
  if (count === 0 || fields.length > 0) throw new Error("no subtrees");
  const permitted = constraintsOf(permittedBases);
  const excluded = constraintsOf(excludedBases);
  return {
    nameConstraints: { permitted, excluded },
    isPartial: countNames(permitted) + countNames(excluded) < count,
  };
}

const policyOf = (element: Element | undefined): string =>
  latin1(expectTag(element, Tag.oid).content);

function certificatePolicies(value: Element): Parsed {
  const policies = childrenOf(value).map((information) => policyOf(childrenOf(information)[0]));
  if (new Set(policies).size < policies.length) throw new Error("duplicate policy");
  return { policies };
}

function policyMappings(value: Element): Parsed {
  const pairs = childrenOf(value).map((mapping) => childrenOf(mapping));
  return { policyMappings: pairs.map(([from, to]) => [policyOf(from), policyOf(to)]) };
}

/** Go ignores a negative count. */
function skipCountOf(element: Element | undefined, tag: number): number | undefined {
  const count = element ? Number(integerOf(element, tag)) : -1;
  return count < 0 ? undefined : count;
}

function policyConstraints(value: Element): Parsed {
  const fields = childrenOf(value);
  const take = (tag: number): number | undefined => skipCountOf(takeOptional(fields, tag), tag);
  return {
    requireExplicitPolicy: take(primitiveTag(0)),
    inhibitPolicyMapping: take(primitiveTag(1)),
  };
}

function crlDistributionPoints(value: Element): void {
  for (const point of childrenOf(value)) {
    const name = takeOptional(childrenOf(point), constructedTag(0));
    if (name) expectTag(parseElements(name.content)[0], constructedTag(0));
  }
}

function authorityInfoAccess(value: Element): void {
  for (const description of childrenOf(value)) oidOf(childrenOf(description)[0]!);
}

/** For an extension whose content does not matter, as long as it is well formed. */
const checkOnly =
  (check: (value: Element) => unknown) =>
  (value: Element): Parsed => {
    check(value);
    return {};
  };

interface KnownExtension {
  readonly name: string;
  readonly parse: (value: Element) => Parsed;
  readonly isNeverCritical?: true;
}

/** The extensions that Go's crypto/x509 handles, by object identifier. */
const knownExtensions: Readonly<Record<string, KnownExtension>> = {
  "2.5.29.14": {
    name: "subjectKeyIdentifier",
    parse: checkOnly((value) => expectTag(value, Tag.octetString)),
    isNeverCritical: true,
  },
  "2.5.29.15": { name: "keyUsage", parse: keyUsage },
  "2.5.29.17": { name: "subjectAltName", parse: subjectAltName },
  "2.5.29.19": { name: "basicConstraints", parse: basicConstraints },
  "2.5.29.30": { name: "nameConstraints", parse: nameConstraints },
  "2.5.29.31": { name: "cRLDistributionPoints", parse: checkOnly(crlDistributionPoints) },
  "2.5.29.32": { name: "certificatePolicies", parse: certificatePolicies },
  "2.5.29.33": { name: "policyMappings", parse: policyMappings },
  "2.5.29.35": {
    name: "authorityKeyIdentifier",
    parse: checkOnly(childrenOf),
    isNeverCritical: true,
  },
  "2.5.29.36": { name: "policyConstraints", parse: policyConstraints },
  "2.5.29.37": {
    name: "extendedKeyUsage",
    parse: (value) => ({ extendedKeyUsages: childrenOf(value).map(oidOf) }),
  },
  "2.5.29.54": {
    name: "inhibitAnyPolicy",
    parse: (value) => ({ inhibitAnyPolicy: skipCountOf(value, Tag.integer) }),
  },
  "1.3.6.1.5.5.7.1.1": {
    name: "authorityInfoAccess",
    parse: checkOnly(authorityInfoAccess),
    isNeverCritical: true,
  },
};

function parseKnown(known: KnownExtension, content: Uint8Array, isCritical: boolean): Parsed {
  if (isCritical && known.isNeverCritical)
    throw new Error(`${known.name} incorrectly marked critical`);
  try {
    const [value] = parseElements(content);
    if (!value) throw new Error("no value");
    return known.parse(value);
  } catch (cause) {
    throw new Error(`invalid ${known.name}: ${(cause as Error).message}`, { cause });
  }
}

/** Throws if an extension is malformed or appears twice. */
export function parseExtensions(list: readonly Element[]): Extensions {
  const extensions: Extensions = {};
  const seen = new Set<string>();
  for (const extension of list) {
    const fields = childrenOf(extension);
    const id = oidOf(expectTag(fields.shift(), Tag.oid));
    if (seen.has(id)) throw new Error(`certificate contains duplicate extension with OID "${id}"`);
    seen.add(id);
    const flag = takeOptional(fields, Tag.boolean);
    const isCritical = flag !== undefined && booleanOf(flag);
    const { content } = expectTag(fields[0], Tag.octetString);
    const known = knownExtensions[id];
    const parsed: Parsed = known ? parseKnown(known, content, isCritical) : { isPartial: true };
    const { isPartial, ...values } = parsed;
    Object.assign(extensions, values);
    if (isCritical && isPartial) extensions.unhandled ??= known?.name ?? id;
  }
  return extensions;
}
