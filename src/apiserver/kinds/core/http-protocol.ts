// The default of httpGet.protocol in a pod. It is not among the other defaults, because stored pods
// are not defaulted when they are read: every update of a pod from before the gate would change its spec.
import type * as core from "../../../api/gen/core/v1.ts";

const DEFAULT = "HTTP1";

const actionsOf = (spec: core.PodSpec | undefined): (core.HTTPGetAction | undefined)[] =>
  [...(spec?.initContainers ?? []), ...(spec?.containers ?? [])]
    .flatMap((c) => [c.livenessProbe, c.readinessProbe, c.startupProbe, c.lifecycle?.postStart, c.lifecycle?.preStop])
    .map((handler) => handler?.httpGet);

export function defaultHttpProtocols(spec: core.PodSpec | undefined): void {
  for (const action of actionsOf(spec)) if (action) action.protocol ??= DEFAULT;
}

/** Keeps the stored protocol if an update differs from it only by setting or omitting the default. */
export function keepHttpProtocols(spec: core.PodSpec | undefined, old: core.PodSpec): void {
  const before = actionsOf(old);
  actionsOf(spec).forEach((action, i) => {
    const stored = before[i]?.protocol;
    if (action?.protocol === DEFAULT && stored === undefined) delete action.protocol;
    else if (action && action.protocol === undefined && stored === DEFAULT) action.protocol = DEFAULT;
  });
}
