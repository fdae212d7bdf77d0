// Builds the status of a CalicoNodeStatus from the speaker's state.
import { VERSION } from "../../../platform/version.ts";
import type {
  AgentStatus,
  NodeReport,
  PeerStatus,
  ReportClass,
  RouteStatus,
} from "../../resources/node-status.ts";
import { type Family, families } from "../model/family.ts";
import { Neighbor } from "../speaker/neighbor.ts";
import type { ControlContext } from "./context.ts";
import { addressText, identifierText } from "./format.ts";

const types = { Mesh: "NodeMesh", Node: "NodePeer", Global: "GlobalPeer" } as const;
const typeOf = ({ config }: Neighbor) =>
  types[config.name.split("_")[0] as keyof typeof types] ?? "GlobalPeer";
const timeOf = (ms: number) => `${new Date(ms).toISOString().slice(0, 19)}Z`;

const peersOf = ({ speaker, timeOrigin }: ControlContext, width: 4 | 16): PeerStatus[] =>
  [...speaker.neighbors]
    .filter(({ config }) => config.address.length === width)
    .map((neighbor) => ({
      peerIP: addressText(neighbor.config.address),
      type: typeOf(neighbor),
      state: neighbor.peer.state,
      since: timeOf(timeOrigin + neighbor.since),
    }));

function routesOf({ speaker }: ControlContext, family: Family): RouteStatus[] {
  const rib = speaker.ribs[family];
  const { prefixes, paths } = rib;
  const found: RouteStatus[] = [];
  for (let prefix = 1; prefix < prefixes.idLimit; prefix++) {
    const best = rib.bestOf(prefix);
    for (const path of rib.pathsTo(prefix)) {
      const id = paths.acceptedAttributes[path]!;
      if (id === 0) continue;
      const source = speaker.sourceOf(paths.source[path]!);
      const [gateway] = speaker.attributes.nextHopOf(id).gateways ?? [];
      found.push({
        type: path === best ? "FIB" : "RIB",
        destination: prefixes.textOf(prefix),
        ...(gateway && source instanceof Neighbor
          ? { gateway: addressText(gateway.gateway), interface: gateway.name }
          : {}),
        learnedFrom:
          source instanceof Neighbor
            ? {
                sourceType: typeOf(source) === "NodeMesh" ? "NodeMesh" : "BGPPeer",
                peerIP: addressText(source.config.address),
              }
            : { sourceType: "Static" },
      });
    }
  }
  return found;
}

export function nodeReport(context: ControlContext, classes: readonly ReportClass[]): NodeReport {
  const { speaker, timeOrigin } = context;
  const [peersV4, peersV6] = [peersOf(context, 4), peersOf(context, 16)];
  const established = (peers: readonly PeerStatus[]) =>
    peers.filter(({ state }) => state === "Established").length;
  // One speaker holds the routes of both IP families.
  const agent: AgentStatus = {
    state: speaker.isRestarting ? "NotReady" : "Ready",
    version: `kubun ${VERSION}`,
    routerID: identifierText(speaker.identifier),
    lastBootTime: timeOf(timeOrigin),
  };
  const bgp = {
    numberEstablishedV4: established(peersV4),
    numberNotEstablishedV4: peersV4.length - established(peersV4),
    numberEstablishedV6: established(peersV6),
    numberNotEstablishedV6: peersV6.length - established(peersV6),
    peersV4,
    peersV6,
  };
  const [routesV4, routesV6] = families.map((family) =>
    classes.includes("Routes") ? routesOf(context, family) : [],
  ) as [RouteStatus[], RouteStatus[]];
  return {
    ...(classes.includes("Agent") ? { agent: { birdV4: agent, birdV6: agent } } : {}),
    ...(classes.includes("BGP") ? { bgp } : {}),
    ...(classes.includes("Routes") ? { routes: { routesV4, routesV6 } } : {}),
  };
}
