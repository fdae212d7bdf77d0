// Defaults httpGet.protocol in a pod. This is separate from normal defaulting, because stored pods
// are not defaulted on read. Otherwise every update of a pod created before the feature gate was
// enabled would change its immutable spec.
import type * as core from "../../../api/gen/core/v1.ts";

const DEFAULT = "HTTP1";

const actionsOf = (spec: core.PodSpec | undefined): (core.HTTPGetAction | undefined)[] =>
  [...(spec?.initContainers ?? []), ...(spec?.containers ?? [])]
    .flatMap((c) => [
      c.livenessProbe,
      c.readinessProbe,
      c.startupProbe,
      c.lifecycle?.postStart,
      c.lifecycle?.preStop,
    ])
    .map((handler) => handler?.httpGet);

export function defaultHttpProtocols(spec: core.PodSpec | undefined): void {
  for (const action of actionsOf(spec)) if (action) action.protocol ??= DEFAULT;
}

/**
 * Keeps the stored protocol if an update differs from it only by setting or omitting the default.
 */
export function keepHttpProtocols(spec: core.PodSpec | undefined, old: core.PodSpec): void {
  const before = actionsOf(old);
  actionsOf(spec).forEach((action, i) => {
    const stored = before[i]?.protocol;
    if (action?.protocol === DEFAULT && stored === undefined) delete action.protocol;
    else if (action && action.protocol === undefined && stored === DEFAULT)
      action.protocol = DEFAULT;
  });
}
