// CalicoNodeStatus, with which a user requests a node's BGP status.
import type { KubeObject } from "../../api/object.ts";
import { type Collection, collection } from "../../client/resources.ts";
import { clusterScopedCrd, integer, list, object, text } from "./schema.ts";

type PeerType = "NodeMesh" | "NodePeer" | "GlobalPeer";

export interface AgentStatus {
  state: "Ready" | "NotReady";
  version: string;
  routerID: string;
  lastBootTime: string;
}

export interface PeerStatus {
  peerIP: string;
  type: PeerType;
  state: string;
  since: string;
}

export interface RouteStatus {
  /** FIB routes are also in the kernel. */
  type: "FIB" | "RIB";
  destination: string;
  gateway?: string;
  interface?: string;
  learnedFrom: { sourceType: "NodeMesh" | "BGPPeer" | "Static"; peerIP?: string };
}

export interface NodeReport {
  agent?: { birdV4: AgentStatus; birdV6: AgentStatus };
  bgp?: {
    numberEstablishedV4: number;
    numberNotEstablishedV4: number;
    numberEstablishedV6: number;
    numberNotEstablishedV6: number;
    peersV4: PeerStatus[];
    peersV6: PeerStatus[];
  };
  routes?: { routesV4: RouteStatus[]; routesV6: RouteStatus[] };
}

export type ReportClass = "Agent" | "BGP" | "Routes";

export interface CalicoNodeStatus extends KubeObject {
  spec: { node: string; classes: ReportClass[]; updatePeriodSeconds: number };
  status?: NodeReport & { lastUpdated?: string };
}

export const calicoNodeStatuses: Collection<CalicoNodeStatus> = collection<CalicoNodeStatus>(
  ...(["projectcalico.org", "v3", "caliconodestatuses", "CalicoNodeStatus", "Cluster"] as const),
);

const agent = object({
  state: text({ enum: ["Ready", "NotReady"] }),
  version: text(),
  routerID: text(),
  lastBootTime: text(),
  lastReconfigurationTime: text(),
});
const peers = list(object({ peerIP: text(), type: text(), state: text(), since: text() }));
const routes = list(
  object({
    type: text({ enum: ["FIB", "RIB"] }),
    destination: text(),
    gateway: text(),
    interface: text(),
    learnedFrom: object({ sourceType: text(), peerIP: text() }),
  }),
);
const count = integer(0);

export const nodeStatusDefinition = clusterScopedCrd(
  "CalicoNodeStatus",
  object(
    {
      node: text({ minLength: 1 }),
      classes: list(text({ enum: ["Agent", "BGP", "Routes"] }), {
        "x-kubernetes-list-type": "set",
      }),
      // With 0, the status is written once.
      updatePeriodSeconds: { ...integer(0, 86_400), default: 10 },
    },
    { required: ["node", "classes"] },
  ),
  {
    plural: "caliconodestatuses",
    columns: [{ name: "Node", type: "string", jsonPath: ".spec.node" }],
    status: object({
      lastUpdated: text({ format: "date-time" }),
      agent: object({ birdV4: agent, birdV6: agent }),
      bgp: object({
        numberEstablishedV4: count,
        numberNotEstablishedV4: count,
        numberEstablishedV6: count,
        numberNotEstablishedV6: count,
        peersV4: peers,
        peersV6: peers,
      }),
      routes: object({ routesV4: routes, routesV6: routes }),
    }),
  },
);
