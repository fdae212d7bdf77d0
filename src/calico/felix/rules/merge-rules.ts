// Merges rules that differ only in their CIDRs. Each rule may need an anonymous set, for its ports,
// and the kernel's time for those grows with the square of their number.
import { isSubnetOf, type Network, nthSubnet, overlaps } from "../../../api/rules/ip.ts";
import { stringifyJson } from "../../../platform/bigint-json.ts";
import type { EntityMatch, Rule } from "../model/types.ts";

function subtract(network: Network, excluded: readonly Network[]): Network[] {
  const inside = excluded.filter((each) => overlaps(each, network));
  if (inside.length === 0) return [network];
  if (inside.some((each) => isSubnetOf(network, each))) return [];
  return [0, 1].flatMap((half) => subtract(nthSubnet(network, network.prefix + 1, half), inside));
}

/** Subtracting one long list from another would take quadratic time itself. */
const hasPlainNets = (entity: EntityMatch | undefined): boolean =>
  entity?.nets !== undefined && (entity.nets.length === 1 || !entity.notNets?.length);

const sideOf = (rule: Rule): "source" | "destination" | undefined =>
  (["source", "destination"] as const).find((side) => hasPlainNets(rule[side]));

/** Equal for rules that can be merged. */
function keyOf(rule: Rule): Rule | string {
  const side = sideOf(rule);
  // Each Log rule that matches writes a line of its own.
  if (!side || rule.action === "log") return rule;
  const { nets: _, notNets: __, ...rest } = rule[side]!;
  return side + stringifyJson({ ...rule, path: "", [side]: rest });
}

function merge(rules: readonly Rule[]): Rule {
  const first = rules[0]!;
  const side = sideOf(first);
  if (rules.length === 1 || !side) return first;
  const nets = rules.flatMap((rule) => {
    const { nets: included = [], notNets = [] } = rule[side]!;
    return included.flatMap((network) => subtract(network, notNets));
  });
  return { ...first, [side]: { ...first[side], nets, notNets: [] } };
}

/** The order of consecutive rules with the same action does not matter. */
export function mergeRules(rules: readonly Rule[]): Rule[] {
  const runs: Rule[][] = [];
  for (const rule of rules) {
    const run = runs.at(-1);
    if (run?.[0]?.action === rule.action) run.push(rule);
    else runs.push([rule]);
  }
  return runs.flatMap((run) => Array.from(Map.groupBy(run, keyOf).values(), merge));
}
