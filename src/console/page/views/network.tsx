/** @jsxImportSource preact */
// The network map: nodes, how packets get from one to another, and what runs on each.
import { useState } from "preact/hooks";
import type {
  TopologyResponse,
  TopologyResponse_Node,
} from "../../../rpc/gen/kubun/cluster/v1/cluster_pb.ts";
import { type ApiError, request } from "../client/api.ts";
import { useKinds } from "../client/discover.ts";
import { usePolled } from "../client/objects.ts";
import { callCluster, type ProtoJson } from "../client/rpc.ts";
import { pathOf } from "../model/kind.ts";
import { formatAge, toneOf } from "../model/text.ts";
import { Alert, Badge } from "../ui/parts.tsx";
import { linkTo } from "../ui/route.ts";

type Node = ProtoJson<TopologyResponse_Node>;

const POLL_INTERVAL_MS = 5000;
/** A diagram of more nodes would be unreadable. */
const MAX_DRAWN_NODES = 24;
/** The maximum number of listed nodes, and of listed pods per node. */
const MAX_LISTED = 200;
const [WIDTH, HEIGHT] = [720, 360];

const isHealthy = ({ ready, networkProblem }: Node) => ready === true && !networkProblem;

/**
 * Returns the state of the link between two nodes. If either reports a BGP session with the other,
 * that session decides.
 */
function linkOf(a: Node, b: Node): { tone: "good" | "busy" | "bad"; title: string } {
  const session = [a, b]
    .flatMap((node, i) =>
      (node.peers ?? []).filter(({ ip }) => [b, a][i]!.addresses?.includes(ip ?? "")),
    )
    .at(0);
  const title = `${a.name} – ${b.name}: ${a.network}`;
  if (!isHealthy(a) || !isHealthy(b))
    return { tone: "bad", title: `${title}, ${isHealthy(a) ? b.name : a.name} is not ready` };
  if (!session) return { tone: "good", title };
  return {
    tone: session.state === "Established" ? "good" : "bad",
    title: `${title}, BGP ${session.state}`,
  };
}

function Diagram({ nodes }: { nodes: readonly Node[] }) {
  const positions = nodes.map((_, i) => {
    const angle = (2 * Math.PI * i) / nodes.length - (nodes.length === 2 ? Math.PI : Math.PI / 2);
    const isAlone = nodes.length === 1;
    return {
      x: WIDTH / 2 + (isAlone ? 0 : 0.36 * WIDTH * Math.cos(angle)),
      y: HEIGHT / 2 + (isAlone ? 0 : 0.36 * HEIGHT * Math.sin(angle)),
    };
  });
  const links = nodes.flatMap((a, i) =>
    nodes
      .slice(i + 1)
      .map((b, j) => ({ ...linkOf(a, b), from: positions[i]!, to: positions[i + 1 + j]! })),
  );
  return (
    <svg
      class="card map"
      viewBox={`0 0 ${WIDTH} ${HEIGHT}`}
      role="img"
      aria-label="Nodes and the links between them; the list below has the same information"
    >
      {links.map(({ tone, title, from, to }) => (
        <line key={title} class={tone} x1={from.x} y1={from.y} x2={to.x} y2={to.y}>
          <title>{title}</title>
        </line>
      ))}
      {nodes.map((node, i) => (
        <g key={node.name} transform={`translate(${positions[i]!.x} ${positions[i]!.y})`}>
          <circle r="20" class={isHealthy(node) ? "good" : "bad"} />
          <text class="count" dy="5">
            {node.pods?.length ?? 0}
          </text>
          <text dy={positions[i]!.y < HEIGHT / 2 - 1 ? -28 : 38}>{node.name}</text>
        </g>
      ))}
    </svg>
  );
}

function Card({ node }: { node: Node }) {
  const {
    name = "",
    network,
    addresses = [],
    podCidrs = [],
    tunnelAddress,
    networkProblem,
    pressures = [],
    peers = [],
    pods = [],
  } = node;
  return (
    <li class="card">
      <div class="card-head">
        <h2>
          <a href={linkTo("nodes", undefined, name)}>{name}</a>
        </h2>
        <Badge
          of={{
            label: node.ready
              ? [networkProblem, ...pressures].filter(Boolean).join(", ") || "Ready"
              : "NotReady",
            tone: isHealthy(node) ? "good" : "bad",
          }}
        />
      </div>
      <dl>
        <dt>Address</dt>
        <dd>{addresses.join(", ") || "none"}</dd>
        <dt>Pod CIDR</dt>
        <dd>{podCidrs.join(", ") || "none"}</dd>
        <dt>Backend</dt>
        <dd>
          {network}
          {tunnelAddress && ` to ${tunnelAddress}`}
        </dd>
        {peers.length > 0 && (
          <>
            <dt>BGP</dt>
            <dd>
              {peers.map(({ ip, type, state, since }) => (
                <span key={ip} class={`pair ${state === "Established" ? "good" : "bad"}`}>
                  {ip} {state}{" "}
                  <small>
                    {[type, since && `for ${formatAge(Date.parse(since))}`]
                      .filter(Boolean)
                      .join(", ")}
                  </small>
                </span>
              ))}
            </dd>
          </>
        )}
      </dl>
      <ul class="pods" aria-label={`Pods of ${name}`}>
        {pods.slice(0, MAX_LISTED).map(({ namespace, name: pod, phase, ips = [] }) => (
          <li key={`${namespace}/${pod}`}>
            <a href={linkTo("pods", namespace, pod)} title={ips.join(", ")}>
              {pod}
            </a>{" "}
            <small class={phase === "Running" ? undefined : toneOf(phase)}>
              {phase === "Running" ? ips[0] : phase}
            </small>
          </li>
        ))}
        {pods.length > MAX_LISTED && <li>and {pods.length - MAX_LISTED} more</li>}
      </ul>
    </li>
  );
}

export function Network() {
  const { value, problem } = usePolled(
    (signal) => callCluster("Topology", {}, signal),
    [],
    POLL_INTERVAL_MS,
  );
  const { nodes = [], pending = [] }: ProtoJson<TopologyResponse> = value ?? {};
  return (
    <div class="view">
      <div class="bar">
        <h1>Network map</h1>
        <span>{[...new Set(nodes.map(({ network }) => network))].join(", ")}</span>
        <ShowSessionsButton nodes={nodes} />
      </div>
      <Alert of={problem} />
      {!value && !problem && <p role="status">Loading …</p>}
      {nodes.length > 0 && nodes.length <= MAX_DRAWN_NODES && <Diagram nodes={nodes} />}
      {pending.length > 0 && (
        <p class="busy">
          Not scheduled:{" "}
          {pending.slice(0, 20).map(({ namespace, name }, i) => (
            <>
              {i > 0 && ", "}
              <a href={linkTo("pods", namespace, name, "placement")}>{name}</a>
            </>
          ))}
          {pending.length > 20 && ` and ${pending.length - 20} more`}
        </p>
      )}
      <ul class="nodes">
        {nodes.slice(0, MAX_LISTED).map((node) => (
          <Card key={node.name} node={node} />
        ))}
      </ul>
      {nodes.length > MAX_LISTED && <p>and {nodes.length - MAX_LISTED} more nodes</p>}
    </div>
  );
}

/** Calico's nodes report their BGP sessions only while a CalicoNodeStatus exists for them. */
function ShowSessionsButton({ nodes }: { nodes: readonly Node[] }) {
  const [failure, setFailure] = useState<string>();
  const kind = useKinds().find(({ id }) => id === "caliconodestatuses.projectcalico.org");
  const unreported = nodes.filter(
    ({ network, peers }) => network?.startsWith("calico") && !peers?.length,
  );
  if (!kind || unreported.length === 0 || nodes.length < 2) return null;
  const create = (node = "") =>
    request(pathOf(kind), {
      method: "POST",
      type: "application/json",
      body: JSON.stringify({
        apiVersion: `${kind.group}/${kind.version}`,
        kind: kind.kind,
        metadata: { name: `console-${node}` },
        spec: { node, classes: ["BGP"], updatePeriodSeconds: 10 },
      }),
    }).catch((error: ApiError) => {
      // A conflict means that the CalicoNodeStatus already exists.
      if (error.code !== 409) throw error;
    });
  const submit = () =>
    Promise.all(unreported.map(({ name }) => create(name))).catch((error: ApiError) =>
      setFailure(error.message),
    );
  return (
    <>
      <button
        type="button"
        onClick={submit}
        title="Creates a CalicoNodeStatus for each node, which is updated every 10 seconds until it is deleted"
      >
        Show BGP sessions
      </button>
      {failure && <span role="alert">{failure}</span>}
    </>
  );
}
