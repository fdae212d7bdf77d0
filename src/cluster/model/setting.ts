// A row of the table of cluster settings. The flag of `up`, the field of a ClusterSpec file, its JSON
// Schema, the default, and what a later `up` may change all follow from it.
import type { Option } from "../../api/options/option.ts";

export interface Setting<T> extends Option<T> {
  /** Its place in a ClusterSpec file: "apiServer.tlsSANs". */
  readonly field: string;
  /**
   * What a later `up` may do. "never": only repeat it. "restart": set another value on a stopped cluster; a
   * ClusterSpec file without the field resets it. "explicit": the same, but only if the flag or field is given.
   */
  readonly change: "never" | "restart" | "explicit";
  /** JSON Schema of the field, where the type of the default does not imply it. */
  readonly schema?: Readonly<Record<string, unknown>>;
  /** The value as a ClusterSpec file has it, where that differs from the stored one. */
  write?(value: T): unknown;
  /** The value is a path, which is stored relative to the data directory if it is inside, and otherwise absolute. */
  readonly isPath?: true;
}

/** @param option its values are stored as JSON */
export const setting = <T>(field: string, change: Setting<T>["change"], option: Option<T> & Partial<Setting<T>>): Setting<T> => ({
  ...option,
  field,
  change,
});
