// A row of the table of cluster settings. The flag of `up`, the field of a ClusterSpec file, its JSON
// Schema, the default, what a later `up` may change, and what a join or a clone carries all follow from it.
import type { Option } from "../../api/options/option.ts";

export interface Setting<T> extends Option<T> {
  /** The field's path in a ClusterSpec file: "apiServer.tlsSANs". */
  readonly field: string;
  /** "cluster" is the same on all control plane machines, and one that joins gets it. "machine" is each machine's own. */
  readonly scope: "cluster" | "machine";
  /**
   * What a later start may do. A running cluster accepts only the value that it has.
   * - "never": repeat the value from the cluster's creation.
   * - "increase": raise it.
   * - "explicit": set any value.
   * - "restart": the same, and a ClusterSpec file without the field resets it.
   */
  readonly change: "never" | "increase" | "explicit" | "restart";
  /** Two clusters cannot share the value, so a clone gets the default. */
  readonly isExclusive?: true;
  /** JSON Schema of the field, where the type of the default does not imply it. */
  readonly schema?: Readonly<Record<string, unknown>>;
  /** The value as a ClusterSpec file has it, where that differs from the stored one. */
  write?(value: T): unknown;
  /** The value is a path, which is stored relative to the data directory if it is inside, and otherwise absolute. */
  readonly isPath?: true;
}

const inScope =
  (scope: Setting<unknown>["scope"]) =>
  <T>(field: string, change: Setting<T>["change"], option: Option<T> & Partial<Setting<T>>): Setting<T> => ({
    ...option,
    field,
    scope,
    change,
  });

/** Defines a cluster-wide setting. Its values must be serializable as JSON. */
export const clusterSetting = inScope("cluster");
export const machineSetting = inScope("machine");
