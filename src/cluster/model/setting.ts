// A row of the table of cluster settings. The flag of `up`, the field of a ClusterSpec file, its
// JSON Schema, the default, what a later `up` may change, and what a join or a clone carries all
// follow from it.
import type { Option } from "../../api/options/option.ts";

export interface Setting<T> extends Option<T> {
  /** The field's path in a ClusterSpec file: "apiServer.tlsSANs". */
  readonly field: string;
  /**
   * A "cluster" setting is shared by all control plane machines, and is copied to a joining
   * machine. A "machine" setting is local.
   */
  readonly scope: "cluster" | "machine";
  /**
   * How a later start may change the value. spec/changes.ts has the changes that also need the
   * pods to stop.
   * - "never": the value is fixed when the cluster is created.
   * - "increase": the value can only be increased.
   * - "explicit": any value can be set, and omitting the setting keeps the saved value.
   * - "restart": any value can be set, and a ClusterSpec file that omits the field resets it to the
   *   default.
   */
  readonly change: "never" | "increase" | "explicit" | "restart";
  /** Two clusters cannot share the value, so a clone gets the default. */
  readonly isExclusive?: true;
  /** JSON Schema of the field, where the type of the default does not imply it. */
  readonly schema?: Readonly<Record<string, unknown>>;
  /**
   * Converts the stored value to its form in a ClusterSpec file. Only needed where the two differ.
   */
  write?(value: T): unknown;
  /**
   * The value is a path, which is stored relative to the data directory if it is inside, and
   * otherwise absolute.
   */
  readonly isPath?: true;
}

const inScope =
  (scope: Setting<unknown>["scope"]) =>
  <T>(
    field: string,
    change: Setting<T>["change"],
    option: Option<T> & Partial<Setting<T>>,
  ): Setting<T> => ({
    ...option,
    field,
    scope,
    change,
  });

/** Defines a cluster-wide setting. Its values must be serializable as JSON. */
export const clusterSetting = inScope("cluster");
export const machineSetting = inScope("machine");
