// Generates random Calico policies from a small vocabulary, so that they often match.
import * as fc from "fast-check";
import type { Expression, ModelEntity, ModelPolicy, ModelRule } from "./reference-calico.ts";

const maybe = <T>(item: fc.Arbitrary<T>, freq = 2) => fc.option(item, { nil: undefined, freq });

/** Generates selector expressions on one label key, each as text and as an equivalent predicate. */
export function expression(key: string, values: readonly string[]): fc.Arbitrary<Expression> {
  const value = fc.constantFrom(...values);
  const one = fc.oneof(
    value.map((v): Expression => ({ text: `${key} == '${v}'`, matches: (l) => l[key] === v })),
    value.map((v): Expression => ({ text: `${key} != "${v}"`, matches: (l) => l[key] !== v })),
    value.map(
      (v): Expression => ({
        text: `${key} contains '${v.slice(1)}'`,
        matches: (l) => l[key]?.includes(v.slice(1)) ?? false,
      }),
    ),
    value.map(
      (v): Expression => ({
        text: `${key} starts with '${v[0]}'`,
        matches: (l) => l[key]?.startsWith(v[0]!) ?? false,
      }),
    ),
    fc.subarray([...values]).map(
      (some): Expression => ({
        text: `${key} in {${some.map((v) => `'${v}'`).join(", ")}}`,
        matches: (l) => some.includes(l[key]!),
      }),
    ),
    fc.subarray([...values]).map(
      (some): Expression => ({
        text: `${key} not in { ${some.map((v) => `'${v}'`).join(",")} }`,
        matches: (l) => !some.includes(l[key]!),
      }),
    ),
    fc.constant<Expression>({ text: `has(${key})`, matches: (l) => key in l }),
    fc.constant<Expression>({ text: `!has(${key})`, matches: (l) => !(key in l) }),
  );
  return fc.oneof(
    { weight: 6, arbitrary: one },
    {
      weight: 1,
      arbitrary: fc.tuple(one, one).map(
        ([a, b]): Expression => ({
          text: `${a.text} && !(${b.text})`,
          matches: (l) => a.matches(l) && !b.matches(l),
        }),
      ),
    },
    {
      weight: 1,
      arbitrary: fc.tuple(one, one).map(
        ([a, b]): Expression => ({
          text: `(${a.text} || ${b.text})`,
          matches: (l) => a.matches(l) || b.matches(l),
        }),
      ),
    },
  );
}

export interface CalicoVocabulary {
  namespaces: readonly string[];
  tiers: readonly string[];
  teams: readonly string[];
  apps: readonly string[];
  accounts: readonly string[];
  levels: readonly string[];
  nets: readonly string[];
  /** 80, "80:90", or a name. */
  ports: readonly (number | string)[];
}

const everything: Expression = { text: "all()", matches: () => true };

const omitUndefined = <T extends object>(fields: T): T =>
  Object.fromEntries(Object.entries(fields).filter(([, v]) => v !== undefined)) as T;

function entity(v: CalicoVocabulary, withPorts: boolean): fc.Arbitrary<ModelEntity> {
  const some = <T>(items: readonly T[]) =>
    fc.uniqueArray(fc.constantFrom(...items), { minLength: 1, maxLength: 2 });
  const accounts = fc.oneof(
    some(v.accounts).map((names) => ({ names })),
    expression("level", v.levels).map((selector) => ({ selector })),
  );
  const namespaceSelectors = fc.oneof(
    expression("team", v.teams),
    fc.constantFrom("all()" as const, "global()" as const),
  );
  const app = expression("app", v.apps);
  const ports = withPorts ? maybe(some(v.ports), 1) : fc.constant(undefined);
  return fc
    .record({
      nets: maybe(some(v.nets), 1),
      notNets: maybe(some(v.nets), 1),
      selector: maybe(app, 1),
      notSelector: maybe(app, 1),
      namespaceSelector: maybe(namespaceSelectors, 1),
      accounts: maybe(accounts, 1),
      ports,
      notPorts: ports,
      kept: fc.integer({ min: 0, max: 7 }),
    })
    .map(({ kept, ...fields }) => {
      // Keep at most two fields, or the rule would rarely match.
      const entries = Object.entries(omitUndefined(fields));
      return Object.fromEntries(
        entries.filter((_, i) => i === kept % entries.length || i === (kept >> 1) % entries.length),
      ) as ModelEntity;
    });
}

function rule(v: CalicoVocabulary): fc.Arbitrary<ModelRule> {
  const action = fc.oneof(
    { weight: 5, arbitrary: fc.constantFrom("Allow" as const, "Deny" as const) },
    { weight: 2, arbitrary: fc.constantFrom("Pass" as const, "Log" as const) },
  );
  const icmp = fc.constantFrom({ type: 8 }, { type: 3, code: 1 }, { type: 3, code: 0 });
  const ends = (withPorts: boolean) => ({
    source: maybe(entity(v, withPorts), 1),
    destination: maybe(entity(v, withPorts), 1),
  });
  return fc
    .oneof(
      {
        weight: 3,
        arbitrary: fc.record({
          action,
          notProtocol: maybe(fc.constantFrom("TCP", "UDP", "ICMP"), 1),
          ...ends(false),
        }),
      },
      {
        weight: 3,
        arbitrary: fc.record({
          action,
          protocol: fc.constantFrom("TCP", "UDP", "SCTP"),
          ...ends(true),
        }),
      },
      {
        weight: 1,
        arbitrary: fc.record({ action, protocol: fc.constant("ICMP"), icmp, ...ends(false) }),
      },
      {
        weight: 1,
        arbitrary: fc.record({
          action,
          protocol: fc.constant("ICMP"),
          notICMP: icmp,
          ...ends(false),
        }),
      },
    )
    .map((r): ModelRule => omitUndefined(r));
}

export function arbitraryCalicoPolicy(v: CalicoVocabulary): fc.Arbitrary<ModelPolicy> {
  const rules = maybe(fc.array(rule(v), { maxLength: 3 }));
  return fc
    .record({
      name: fc.constantFrom("p", "q", "r", "s"),
      namespace:
        v.namespaces.length > 0
          ? maybe(fc.constantFrom(...v.namespaces), 1)
          : fc.constant(undefined),
      tier: fc.constantFrom(...v.tiers),
      order: maybe(fc.constantFrom(1, 2, 2.5, 3000), 3),
      selector: fc.oneof(expression("app", v.apps), fc.constant(everything)),
      accountSelector: maybe(expression("level", v.levels), 1),
      ingress: rules,
      egress: rules,
    })
    .filter(({ ingress, egress }) => ingress !== undefined || egress !== undefined)
    .map((p): ModelPolicy => omitUndefined(p));
}
