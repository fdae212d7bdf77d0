// Certificate policies (RFC 5280, section 6.1). Any policy is acceptable to us, so it is enough to
// know whether one holds for the whole chain, and only the last level of the policy tree is kept.
import type { Certificate } from "./certificate.ts";

/** The content of the object identifier 2.5.29.32.0. */
const ANY_POLICY = "\x55\x1d\x20\x00";

/** Each valid policy, with the policies that continue it in the next certificate. */
type Level = Map<string, readonly string[]>;

function nextLevel(level: Level, policies: readonly string[], allowsAny: boolean): Level {
  const expected = new Set([...level.values()].flat());
  const named = policies.filter(
    (policy) => policy !== ANY_POLICY && (expected.has(policy) || level.has(ANY_POLICY)),
  );
  const inherited = allowsAny && policies.includes(ANY_POLICY) ? expected : [];
  return new Map([...named, ...inherited].map((policy) => [policy, [policy]]));
}

function applyMappings(level: Level, mappings: NonNullable<Certificate["policyMappings"]>): void {
  const targets = new Map<string, string[]>();
  for (const [from, to] of mappings) targets.getOrInsert(from, []).push(to);
  for (const [from, to] of targets)
    if (level.has(from) || level.has(ANY_POLICY)) level.set(from, to);
}

/** @param chain from the leaf to the trust anchor, whose own policies do not count */
export function hasValidPolicies(chain: readonly Certificate[]): boolean {
  const path = chain.slice(0, -1).reverse();
  let level: Level = new Map([[ANY_POLICY, [ANY_POLICY]]]);
  let allHavePolicies = true;
  // How many more certificates may follow until each rule applies.
  let untilExplicit = Number.POSITIVE_INFINITY;
  let untilNoMapping = Number.POSITIVE_INFINITY;
  let untilNoAny = Number.POSITIVE_INFINITY;
  for (const certificate of path) {
    const { policies = [], policyMappings = [] } = certificate;
    const isLeaf = certificate === chain[0];
    const isSelfIssuedCa = !isLeaf && certificate.issuer === certificate.subject;
    allHavePolicies &&= policies.length > 0;
    level = nextLevel(level, policies, untilNoAny > 0 || isSelfIssuedCa);
    if (isLeaf) {
      const isRequired = untilExplicit <= 1 || certificate.requireExplicitPolicy === 0;
      return !isRequired || level.size > 0;
    }
    if (untilNoMapping <= 0) for (const [from] of policyMappings) level.delete(from);
    else if (allHavePolicies && policyMappings.flat().includes(ANY_POLICY)) return false;
    else applyMappings(level, policyMappings);
    const step = isSelfIssuedCa ? 0 : 1;
    const next = (count: number, limit: number | undefined): number =>
      Math.min(count - step, limit ?? count);
    untilExplicit = next(untilExplicit, certificate.requireExplicitPolicy);
    untilNoMapping = next(untilNoMapping, certificate.inhibitPolicyMapping);
    untilNoAny = next(untilNoAny, certificate.inhibitAnyPolicy);
  }
  return true;
}
