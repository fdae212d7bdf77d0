// Explains a pod's scheduling against a snapshot of a live cluster.
import { type Features, gatesOf } from "../api/features/gates.ts";
import type * as core from "../api/gen/core/v1.ts";
import { groupKeyOf } from "../api/rules/pod-groups.ts";
import type { StatusError } from "../api/status.ts";
import { InformerFactory } from "../client/informer.ts";
import { realClock } from "../platform/time/clock.ts";
import { forEachInSlices } from "../platform/time/slices.ts";
import { Cache } from "./cache.ts";
import { Devices } from "./devices/mod.ts";
import { withGeneratedClaims } from "./devices/preview.ts";
import { type Explanation, explain } from "./explain.ts";
import { profilesOf } from "./framework/profile.ts";
import { groupWait } from "./group-explain.ts";
import { SchedulerInformers } from "./informers.ts";
import { Namespaces } from "./namespaces.ts";
import { toNodeState } from "./plugin-runner.ts";
import type { SchedulerOptions } from "./scheduler.ts";
import { Topology } from "./topology.ts";
import { Volumes } from "./volumes.ts";

/**
 * @throws {StatusError} if the user may not list a resource that the scheduler reads
 * @throws {Error} if the configuration has no profile for the pod
 */
export async function explainPod(
  pod: core.Pod,
  {
    configuration = {},
    plugins = [],
    transport,
    ...features
  }: Pick<
    SchedulerOptions & Features,
    "configuration" | "plugins" | "transport" | "featureGates" | "kubernetesVersion"
  >,
): Promise<Explanation> {
  const schedulerName = pod.spec.schedulerName || "default-scheduler";
  const gates = gatesOf(features);
  const cache = new Cache();
  const nodes = () => Array.from(cache.nodes()).flatMap((at) => (at.node ? [toNodeState(at)] : []));
  const profiles = profilesOf(configuration, { plugins, handle: { transport, nodes }, gates });
  const profile = profiles.get(schedulerName);
  if (!profile)
    throw new Error(
      `no profile is known for schedulerName ${JSON.stringify(schedulerName)}: pass that scheduler's configuration file with --config`,
    );
  const forbidden = Promise.withResolvers<never>();
  await using informers = new InformerFactory(transport, {
    onForbidden: (error: StatusError) => forbidden.reject(error),
  });
  const sources = new SchedulerInformers(informers, gates);
  informers.start();
  await Promise.race([sources.synced(), forbidden.promise]);
  // This runs in the API server too.
  await forEachInSlices(sources.nodes.lister.list(), (node) => cache.setNode(node));
  await forEachInSlices(sources.pods.lister.list(), (other) => cache.setPod(other));
  const namespaces = new Namespaces();
  for (const namespace of sources.namespaces.lister.list()) namespaces.set(namespace);
  const simulated = await withGeneratedClaims(pod, sources.devices.claims, transport);
  const devices = new Devices(
    { ...sources.devices, claims: simulated.claims },
    { transport, gates, clock: realClock, explainMode: true, warn() {} },
  );
  const groupKey = groupKeyOf(pod);
  const waitsFor =
    sources.podGroups && groupKey && !pod.spec.nodeName
      ? groupWait(groupKey, pod, sources.podGroups.lister, sources.pods.lister.list(), cache)
      : undefined;
  return explain(simulated.pod, devices.profileFor(pod, profile), {
    groupWait: waitsFor,
    cache,
    topology: new Topology(cache, {
      defaultSelectorListers: sources.defaultSelectorListers,
      namespaces,
      claims: sources.pvcs.lister,
    }),
    volumes: new Volumes(sources.storage),
  });
}
