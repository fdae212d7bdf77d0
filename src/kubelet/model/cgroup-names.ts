// Paths of the cgroups of pods, as upstream's kubelet names them for each cgroup driver.
import { basename } from "node:path";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { podQos } from "../../api/rules/qos.ts";

export const cgroupDrivers = ["cgroupfs", "systemd"] as const;
export type CgroupDriver = (typeof cgroupDrivers)[number];

export interface CgroupLayout {
  /** The value of --cgroup-root. */
  cgroupRoot: string;
  /** Defaults to cgroupfs. */
  cgroupDriver?: CgroupDriver;
}

/**
 * Returns the path of a child slice, whose name includes its ancestors' names: /a.slice/a-b.slice
 * (systemd.slice(5)).
 */
function childSlice(parent: string, name: string): string {
  if (name.endsWith(".slice")) return `${parent}/${name}`;
  const prefix = parent === "" ? "" : `${basename(parent, ".slice")}-`;
  return `${parent}/${prefix}${name.replaceAll("-", "_")}.slice`;
}

function pathUnderRoot({ cgroupRoot, cgroupDriver }: CgroupLayout, ...names: string[]): string {
  const parts = [...cgroupRoot.split("/").filter((part) => part !== ""), ...names];
  return cgroupDriver === "systemd" ? parts.reduce(childSlice, "") || "/" : `/${parts.join("/")}`;
}

const qosComponents = (qos: coreV1.PodQOSClass): string[] =>
  qos === "Guaranteed" ? ["kubepods"] : ["kubepods", qos.toLowerCase()];

/** Returns the cgroup path for --cgroup-root. */
export const rootCgroup = (layout: CgroupLayout): string => pathUnderRoot(layout);

/** The parent of all pods: /kubepods or /kubepods.slice. */
export const podsCgroup = (layout: CgroupLayout): string => pathUnderRoot(layout, "kubepods");

/** The parent of the pods of one QoS class. */
export const qosCgroup = (layout: CgroupLayout, qos: coreV1.PodQOSClass): string =>
  pathUnderRoot(layout, ...qosComponents(qos));

/**
 * /kubepods/burstable/podUID or
 * /kubepods.slice/kubepods-burstable.slice/kubepods-burstable-podUID.slice.
 */
export const podCgroup = (layout: CgroupLayout, pod: coreV1.Pod): string =>
  pathUnderRoot(layout, ...qosComponents(podQos(pod)), `pod${pod.metadata.uid}`);

/**
 * Returns a pod's candidate cgroup paths, one per QoS class, for use when the pod's spec is no
 * longer available.
 */
export const possibleCgroups = (layout: CgroupLayout, uid: string): string[] =>
  (["Guaranteed", "Burstable", "BestEffort"] as const).map((qos) =>
    pathUnderRoot(layout, ...qosComponents(qos), `pod${uid}`),
  );

/**
 * Returns a container's cgroup path under the pod cgroup `pod`, as containerd and the embedded
 * runtime name it.
 */
export const containerCgroup = (pod: string, id: string): string =>
  pod.endsWith(".slice") ? `${pod}/cri-containerd-${id}.scope` : `${pod}/${id}`;
