import type { FunctionComponent } from "preact";
import type { Field } from "../ui/parts.tsx";
import type { TabProps } from "../ui/tab.ts";

/**
 * What the Summary tab shows for one kind, beside the metadata and conditions that it shows for
 * all.
 */
export interface Summary<T> {
  /** Rendered at the top of the tab, to explain why the object is failing. */
  Banner?: FunctionComponent<TabProps<T>>;
  details(object: T): readonly Field[];
  Sections?: FunctionComponent<TabProps<T>>;
}
