// All controllers, from descriptors/. A controller's code is loaded only if it is enabled.

import { appliesTo } from "../api/features/condition.ts";
import type { FeatureGates } from "../api/features/gates.ts";
import type * as rbac from "../api/gen/rbac/v1.ts";
import type { ControllerRules } from "../api/rules/rbac.ts";
import { allKindsControllers } from "./descriptors/all-kinds.ts";
import { credentialControllers } from "./descriptors/credentials.ts";
import type { ControllerDescriptors, Permissions } from "./descriptors/descriptor.ts";
import { nodeControllers } from "./descriptors/nodes.ts";
import { serviceControllers } from "./descriptors/services.ts";
import { volumeControllers } from "./descriptors/volumes.ts";
import { workloadControllers } from "./descriptors/workloads.ts";
import { unimplementedControllers } from "./unimplemented.ts";

export const controllerDescriptors: ControllerDescriptors = {
  ...workloadControllers,
  ...serviceControllers,
  ...credentialControllers,
  ...nodeControllers,
  ...volumeControllers,
  ...allKindsControllers,
};

const rulesOf = (
  { rules, conditionalRules = [] }: Permissions,
  gates: FeatureGates,
): rbac.PolicyRule[] => [
  ...rules,
  ...conditionalRules.flatMap(([when, ...more]) => (appliesTo(gates, when) ? more : [])),
];

/** The controllers' RBAC rules, from which the API server makes their ClusterRoles. */
export function controllerRules(gates: FeatureGates): ControllerRules {
  const implemented = Object.values(controllerDescriptors);
  const others = Object.values(unimplementedControllers).flatMap((c) => c.permissions ?? []);
  const byServiceAccount: Record<string, rbac.PolicyRule[]> = {};
  for (const permissions of [...implemented, ...others]) {
    const { serviceAccount } = permissions;
    const rules = rulesOf(permissions, gates);
    if (!serviceAccount || rules.length === 0) continue;
    const known = byServiceAccount[serviceAccount] ?? [];
    byServiceAccount[serviceAccount] = [...new Set([...known, ...rules])];
  }
  const ofManager = new Set(implemented.flatMap((permissions) => rulesOf(permissions, gates)));
  return { byServiceAccount, ofManager: [...ofManager] };
}

type DescriptorsByName = Readonly<Record<string, { readonly aliases?: readonly string[] }>>;

const canonicalNames = (of: DescriptorsByName) =>
  new Map(
    Object.entries(of).flatMap(([name, { aliases = [] }]) =>
      [name, ...aliases].map((n) => [n, name] as const),
    ),
  );

/**
 * The controllers that a --controllers list enables, ignoring unimplemented ones. Throws a
 * RangeError on an unknown name.
 */
export function enabledControllers(list: readonly string[]): string[] {
  const [names, unimplemented] = [
    canonicalNames(controllerDescriptors),
    canonicalNames(unimplementedControllers),
  ];
  const resolve = (name: string): string[] => {
    const found = names.get(name);
    if (found) return [found];
    if (unimplemented.has(name)) return [];
    throw new RangeError(
      `${JSON.stringify(name)} is not in the list of known controllers: ${Object.keys(controllerDescriptors).join(", ")}`,
    );
  };
  const on = new Set(list.filter((n) => n !== "*" && !n.startsWith("-")).flatMap(resolve));
  const off = new Set(list.filter((n) => n.startsWith("-")).flatMap((n) => resolve(n.slice(1))));
  const all = list.includes("*");
  return Object.keys(controllerDescriptors).filter(
    (name) =>
      on.has(name) || (all && !off.has(name) && !controllerDescriptors[name]!.isDisabledByDefault),
  );
}

/**
 * Returns a warning for each unimplemented controller that is requested by name or by its feature
 * gates.
 */
export function unimplementedWarnings(list: readonly string[], gates: FeatureGates): string[] {
  const unimplemented = canonicalNames(unimplementedControllers);
  const named = new Set(list.map((name) => unimplemented.get(name)));
  return Object.entries(unimplementedControllers).flatMap(
    ([name, { reason, requiredFeatureGates = [] }]) => {
      const isOn = gates.allEnabled(requiredFeatureGates.join());
      const isRequested =
        named.has(name) ||
        (requiredFeatureGates.length > 0 && list.includes("*") && !list.includes(`-${name}`));
      if (requiredFeatureGates.length > 0 && !isOn)
        return named.has(name)
          ? [`${name} is not running: feature gate ${requiredFeatureGates.join(", ")} is disabled`]
          : [];
      return isRequested ? [`${name} is not running: ${reason}`] : [];
    },
  );
}
