import type { KubernetesVersion } from "../../api/version.ts";
import { type SettingKey, type SpecValues, specSettings } from "../../cluster/model/spec.ts";
import { type Warn, withFieldPath } from "./field-error.ts";

type ItemOf<List> = List extends readonly (infer Item)[] ? Item : never;

/**
 * The settings that a kind configuration has been translated to so far. Each value is validated by
 * its parser in `specSettings`.
 */
export class SpecDraft {
  readonly values: { -readonly [K in SettingKey]?: SpecValues[K] } & {
    kubernetesVersion?: KubernetesVersion;
  };
  /** The fields of kind's file that each setting comes from. */
  readonly sources = new Map<SettingKey, string[]>();
  readonly warnings = new Set<string>();
  readonly warn: Warn = (fieldPath, message) => void this.warnings.add(`${fieldPath}: ${message}`);

  constructor(defaults: Omit<SpecValues, "kubernetesVersion">) {
    this.values = { ...defaults };
  }

  /** @param value a string in command-line syntax, or any other JSON value */
  set(key: SettingKey, value: unknown, fieldPath: string): void {
    Object.assign(this.values, { [key]: this.#parse(key, value, fieldPath) });
    this.sources.set(key, [fieldPath]);
  }

  add<K extends SettingKey>(key: K, item: ItemOf<SpecValues[K]>, fieldPath: string): void {
    const items = this.#parse(
      key,
      typeof item === "string" ? item : [item],
      fieldPath,
    ) as unknown[];
    Object.assign(this.values, { [key]: [this.values[key] ?? [], items].flat() });
    this.sources.getOrInsert(key, []).push(fieldPath);
  }

  #parse(key: SettingKey, value: unknown, fieldPath: string): unknown {
    return withFieldPath(fieldPath, () =>
      specSettings[key].parse(typeof value === "string" ? value : JSON.stringify(value)),
    );
  }
}
