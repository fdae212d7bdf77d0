// Finds the Services that select a pod, without a scan of its namespace.
import type * as core from "../api/gen/core/v1.ts";
import { matchesLabels } from "../api/rules/label-matcher.ts";
import type { Lister } from "./store.ts";

export const SELECTOR_INDEX = "selector";

/** Any one label of a selector would do. That with the longest value tends to be the rarest. */
export const selectorIndexOf = ({ metadata, spec }: core.Service): string[] =>
  Object.entries(spec?.selector ?? {})
    .sort(([, a], [, b]) => b.length - a.length)
    .slice(0, 1)
    .map(([key, value]) => `${metadata.namespace}/${key}=${value}`);

/** @param services must have the `SELECTOR_INDEX` */
export const servicesSelecting = (
  services: Lister<core.Service>,
  { metadata: { namespace, labels } }: core.Pod,
): core.Service[] =>
  Object.entries(labels ?? {})
    .flatMap(([key, value]) => services.byIndex(SELECTOR_INDEX, `${namespace}/${key}=${value}`))
    .filter(({ spec }) => matchesLabels(spec?.selector, labels));
