// Says how two specs differ, for `up` and its dry run. It does no I/O.

import { BIND_LOCAL } from "../model/bind-address.ts";
import { type ClusterSpec, type SettingKey, specSettings } from "../model/spec.ts";
import { isSameValue, specToValues } from "../model/spec-values.ts";
import { changedKeys, nameOfSetting } from "./changes.ts";
import { changedNames, isEditedKey, itemsNamed, itemsOf } from "./lists.ts";

export interface SettingChange {
  /** Such as `--backup-keep: 10 -> 5 (default)`. */
  text: string;
  /** Whether something that the user had set goes away, and is not just a new value in its place. */
  isReset: boolean;
}

const isDefault = (key: SettingKey, value: unknown): boolean => isSameValue(key, value, undefined);

function describeValue(key: SettingKey, given: unknown): string {
  const { fallback, placeholder, show } = specSettings[key] as (typeof specSettings)["port"];
  const value = given ?? (key === "bindAddress" ? BIND_LOCAL : fallback);
  if (value === undefined || /^(""|\[\]|\{\})$/.test(JSON.stringify(value))) return "(none)";
  const text = (placeholder === "DURATION" && show?.(value as number)) || JSON.stringify(value);
  return isDefault(key, given) ? `${text} (default)` : text;
}

function itemChanges(key: SettingKey, from: string[], to: string[]): SettingChange[] {
  const describe = (items: string[]): string => items.join(" ") || "(none)";
  return changedNames(from, to).map((name) => {
    const before = itemsNamed(from, name);
    const after = itemsNamed(to, name);
    return {
      text: `${nameOfSetting(key)}: ${describe(before)} -> ${describe(after)}`,
      // A flag's new value can lack a part of the old one, such as an admission plugin.
      isReset: before.length > 0,
    };
  });
}

export function settingChanges(before: ClusterSpec, after: ClusterSpec): SettingChange[] {
  const from = specToValues(before);
  const to = specToValues(after);
  return changedKeys(before, after).flatMap((key) => {
    if (key === "runtime" && after.runtime === "none") return [];
    if (isEditedKey(key)) return itemChanges(key, itemsOf(from[key]), itemsOf(to[key]));
    return {
      text: `${nameOfSetting(key)}: ${describeValue(key, from[key])} -> ${describeValue(key, to[key])}`,
      isReset:
        !isDefault(key, from[key]) && (isDefault(key, to[key]) || typeof to[key] === "object"),
    };
  });
}

/** A line for each setting or item that a start resets. */
export const resetLines = (before: ClusterSpec, after: ClusterSpec): string[] =>
  settingChanges(before, after).flatMap(({ text, isReset }) => (isReset ? `changing ${text}` : []));
