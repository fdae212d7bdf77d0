// The differences from upstream that the differential tests accept. scripts/component-pages.ts
// copies this list into docs/differences.md.

export type Area = "API server" | "Controllers" | "Scheduler" | "Kubelet";

export interface AcceptedDifference {
  area: Area;
  /** Matches the name that the area's test gives to a difference. Without it, the test does not compare this. */
  matches?: RegExp;
  /** For users, in Markdown: what kubun does differently. */
  difference: string;
  reason: string;
  /** Accepted only against this version of upstream, which kubun cannot run as. Such rows are not in the docs. */
  onlyAgainst?: "1.34";
}

const apiServer: readonly Omit<AcceptedDifference, "area">[] = [
  {
    difference: "Descriptions of table columns are worded differently.",
    reason: "kubun does not copy upstream's documentation.",
  },
];

const controllers: readonly Omit<AcceptedDifference, "area">[] = [
  {
    difference: "A DaemonSet's status is updated after every change of a node's labels or taints.",
    reason: "Upstream leaves it stale until a pod has to be created or deleted.",
  },
  {
    difference: "A StatefulSet that is being deleted in the foreground gets no new ControllerRevision.",
    reason: "Upstream recreates the one that the garbage collector has just deleted.",
  },
  {
    matches: /^ResourceClaim\.metadata\.ownerReferences\.blockOwnerDeletion$/,
    difference: "A ResourceClaim does not block the deletion of its pod.",
    reason: "So it is since 1.35.",
    onlyAgainst: "1.34",
  },
];

const scheduler: readonly Omit<AcceptedDifference, "area">[] = [];

const kubelet: readonly Omit<AcceptedDifference, "area">[] = [];

export const acceptedDifferences: readonly AcceptedDifference[] = [
  ...apiServer.map((row) => ({ area: "API server" as const, ...row })),
  ...controllers.map((row) => ({ area: "Controllers" as const, ...row })),
  ...scheduler.map((row) => ({ area: "Scheduler" as const, ...row })),
  ...kubelet.map((row) => ({ area: "Kubelet" as const, ...row })),
];

/** @param upstreamVersion such as "1.35" */
export const isAccepted = (area: Area, name: string, upstreamVersion: string): boolean =>
  acceptedDifferences.some(
    (row) => row.area === area && (row.onlyAgainst ?? upstreamVersion) === upstreamVersion && row.matches?.test(name),
  );
