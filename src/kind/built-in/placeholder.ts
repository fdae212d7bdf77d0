// What the kubelet runs for a pod with a built-in image: the pod as it is, but with a program that
// only waits. That program's command line says which component has to run. Pure.
import type * as core from "../../api/gen/core/v1.ts";
import { PLACEHOLDER_PROGRAM, SYSTEM_IMAGE } from "../../runtime/sandbox/system-image.ts";
import {
  argumentsOf,
  BUILT_IN_ANNOTATION,
  builtInComponentOf,
  isWhollyBuiltIn,
} from "../kubeadm/images.ts";

/** Seconds. A failed component ends its container, so frequent probes would only cost CPU. */
const MIN_PROBE_PERIOD = 10;

const toolVolume = (index: number): string => `kubun-programs-${index}`;

function placeholderOf(container: core.Container, component: string): core.Container {
  // The process has a watchdog, and the startup probe would delay readiness by ten seconds.
  const { livenessProbe: _, startupProbe: __, readinessProbe, ...rest } = container;
  const periodSeconds = Math.max(readinessProbe?.periodSeconds ?? 0, MIN_PROBE_PERIOD);
  return {
    ...rest,
    image: SYSTEM_IMAGE,
    imagePullPolicy: "IfNotPresent",
    command: [PLACEHOLDER_PROGRAM, component],
    args: argumentsOf(container),
    // Compiling a filter takes longer than the rest of the container's start.
    securityContext: { ...container.securityContext, seccompProfile: { type: "Unconfined" } },
    ...(readinessProbe && { readinessProbe: { ...readinessProbe, periodSeconds } }),
  };
}

/** No built-in component loads modules, and a node with a read-only /usr cannot create the path. */
const withoutKernelModules = (volume: core.Volume): core.Volume =>
  volume.hostPath?.path === "/lib/modules" ? { name: volume.name, emptyDir: {} } : volume;

/**
 * Returns any other pod unchanged.
 * @param programDirs the node's directories of programs and libraries. etcd's container gets them,
 *   for `etcdctl` and a shell
 */
export function withPlaceholders(pod: core.Pod, programDirs: readonly string[]): core.Pod {
  const components = pod.spec.containers.map((container) => builtInComponentOf(pod, container));
  if (!components.some(Boolean)) return pod;
  const dirs = components.includes("etcd") ? programDirs : [];
  const mounts = dirs.map((mountPath, i) => ({ name: toolVolume(i), mountPath, readOnly: true }));
  const volumes = dirs.map((path, i) => ({ name: toolVolume(i), hostPath: { path } }));
  const containers = pod.spec.containers.map((container, i) => {
    const component = components[i];
    if (!component) return container;
    const placeholder = placeholderOf(container, component);
    if (component !== "etcd") return placeholder;
    return { ...placeholder, volumeMounts: [...mounts, ...(container.volumeMounts ?? [])] };
  });
  const { volumes: given = [] } = pod.spec;
  const own = isWhollyBuiltIn(pod) ? given.map(withoutKernelModules) : given;
  return { ...pod, spec: { ...pod.spec, containers, volumes: [...own, ...volumes] } };
}

/**
 * Returns a status that fits the pod's spec in the API.
 * @param pod a result of `withPlaceholders`
 */
export function withoutPlaceholders(pod: core.Pod, status: core.PodStatus): core.PodStatus {
  const image = pod.metadata.annotations?.[BUILT_IN_ANNOTATION];
  if (image === undefined || status.containerStatuses === undefined) return status;
  const containerStatuses = status.containerStatuses.map((container) =>
    container.image === SYSTEM_IMAGE ? { ...container, image } : container,
  );
  return { ...status, containerStatuses };
}
