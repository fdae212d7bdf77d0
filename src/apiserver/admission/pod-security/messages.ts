// Helpers that format Pod Security violations.
import type * as core from "../../../api/gen/core/v1.ts";
import type { Check, CheckedPod, Violation } from "./rule.ts";

type Container = CheckedPod["containers"][number];

export const quoted = (names: Iterable<string>): string =>
  [...names].map((n) => `"${n}"`).join(", ");
export const pluralize = (word: string, n: number, many = `${word}s`): string =>
  n === 1 ? word : many;
export const sortedUnique = (values: Iterable<string>): string[] => [...new Set(values)].sort();

/** Formats a noun with names, such as `containers "a", "b"`. */
export const nounWithNames = (kind: string, names: readonly string[]): string =>
  `${pluralize(kind, names.length)} ${quoted(names)}`;

/** The names of the containers that match a predicate. */
export const containerNames = (pod: CheckedPod, predicate: (c: Container) => boolean): string[] =>
  pod.containers.filter(predicate).map((c) => c.name);

/** The securityContext fields that pods and containers share. */
export type Settings = Pick<
  core.SecurityContext,
  | "appArmorProfile"
  | "runAsNonRoot"
  | "runAsUser"
  | "seccompProfile"
  | "seLinuxOptions"
  | "windowsOptions"
>;

/** The forbidden values of a setting, and where they are set, such as `pod and container "a"`. */
export function findForbiddenValues<T>(
  pod: CheckedPod,
  pick: (s: Settings) => T | undefined,
  isBad: (value: T) => boolean,
): { who: string; values: T[] } {
  const values: T[] = [];
  const sets = (settings: Settings | undefined) => {
    const value = settings && pick(settings);
    if (value === undefined || !isBad(value)) return false;
    values.push(value);
    return true;
  };
  const who = sets(pod.spec.securityContext) ? ["pod"] : [];
  const containers = containerNames(pod, (c) => sets(c.securityContext));
  if (containers.length) who.push(nounWithNames("container", containers));
  return { who: who.join(" and "), values };
}

/** Builds a check that forbids certain values of a securityContext field. */
export const forbiddenSetting =
  <T>(
    pick: (s: Settings) => T | undefined,
    isBad: (value: T) => boolean,
    toViolation: (who: string, values: T[]) => Violation,
  ): Check =>
  (pod) => {
    const { who, values } = findForbiddenValues(pod, pick, isBad);
    return values.length ? toViolation(who, values) : undefined;
  };
