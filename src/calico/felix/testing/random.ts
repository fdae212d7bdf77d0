// Generates random NetworkPolicies from a small vocabulary, so that they often match.
import * as fc from "fast-check";
import type * as metaV1 from "../../../api/gen/meta/v1.ts";
import type * as networkingV1 from "../../../api/gen/networking/v1.ts";

const shortArray = <T>(item: fc.Arbitrary<T>, maxLength = 2) => fc.array(item, { maxLength });
const maybe = <T>(item: fc.Arbitrary<T>) => fc.option(item, { nil: undefined });

const expression = (
  key: string,
  values: readonly string[],
): fc.Arbitrary<metaV1.LabelSelectorRequirement> =>
  fc.oneof(
    fc.record({
      key: fc.constant(key),
      operator: fc.constantFrom("In", "NotIn"),
      values: fc.uniqueArray(fc.constantFrom(...values), { minLength: 1, maxLength: 2 }),
    }),
    fc.record({ key: fc.constant(key), operator: fc.constantFrom("Exists", "DoesNotExist") }),
  ) as fc.Arbitrary<metaV1.LabelSelectorRequirement>;

const selector = (key: string, values: readonly string[]): fc.Arbitrary<metaV1.LabelSelector> =>
  fc.oneof(
    {
      weight: 3,
      arbitrary: fc.constantFrom(...values).map((v) => ({ matchLabels: { [key]: v } })),
    },
    { weight: 1, arbitrary: fc.constant({}) },
    { weight: 1, arbitrary: expression(key, values).map((e) => ({ matchExpressions: [e] })) },
  );

export interface Vocabulary {
  namespaces: readonly string[];
  /** Values of namespaces' label "team" and pods' label "app". */
  teams: readonly string[];
  apps: readonly string[];
  blocks: readonly networkingV1.IPBlock[];
  ports: readonly networkingV1.NetworkPolicyPort[];
}

export function arbitraryPolicy(v: Vocabulary): fc.Arbitrary<networkingV1.NetworkPolicy> {
  const pods = selector("app", v.apps);
  const peer: fc.Arbitrary<networkingV1.NetworkPolicyPeer> = fc.oneof(
    fc.record({ podSelector: pods }),
    fc.record({ namespaceSelector: selector("team", v.teams) }),
    fc.record({ podSelector: pods, namespaceSelector: selector("team", v.teams) }),
    fc.record({ ipBlock: fc.constantFrom(...v.blocks) }),
  );
  const ports = shortArray(fc.constantFrom(...v.ports), 3);
  return fc
    .record({
      name: fc.constantFrom("p", "q", "r"),
      namespace: fc.constantFrom(...v.namespaces),
      podSelector: pods,
      ingress: maybe(shortArray(fc.record({ from: shortArray(peer), ports }))),
      egress: maybe(shortArray(fc.record({ to: shortArray(peer), ports }))),
      policyTypes: fc.constantFrom(["Ingress"], ["Egress"], ["Ingress", "Egress"]),
    })
    .map(({ name, namespace, podSelector, ingress, egress, policyTypes }) => ({
      metadata: { name, namespace },
      spec: {
        podSelector,
        policyTypes: [...policyTypes],
        ...(ingress ? { ingress } : {}),
        ...(egress ? { egress } : {}),
      },
    }));
}
