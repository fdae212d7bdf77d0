// Formats flows for `kubun flows` and the console. In Connect's JSON, fields with default values
// are absent.

interface Endpoint {
  ip?: string;
  namespace?: string;
  name?: string;
}
interface Decision {
  allowed?: boolean;
  policies?: readonly string[];
  rule?: string;
}
interface Verdict {
  allowed?: boolean;
  egress?: Decision | undefined;
  ingress?: Decision | undefined;
}
interface FlowLogStatus {
  node?: string;
  problem?: string;
  dropped?: bigint | string;
  evicted?: bigint | string;
}

export const endpointText = ({ ip = "", namespace, name }: Endpoint = {}): string =>
  namespace ? `${namespace}/${name}` : name ? `${ip} (${name})` : ip;

export const portText = ({ protocol = "", port }: { protocol?: string; port?: number }): string =>
  port ? `${protocol}/${port}` : protocol;

/**
 * Describes the rules that allow a flow. For a denied flow, describes the first denial, checking
 * egress before ingress.
 */
export function reasonText({ allowed, egress, ingress }: Verdict = {}): string {
  const reasons = Object.entries({ egress, ingress }).flatMap(([direction, decision]) => {
    if (!decision || (!allowed && decision.allowed)) return [];
    const policies = decision.policies?.join(", ");
    return decision.rule
      ? `${policies} ${decision.rule}`
      : `no ${direction} rule of ${policies} matches`;
  });
  return (allowed ? reasons.join("; ") : reasons[0]) || "no policy applies";
}

export const stagedText = (staged: Verdict | undefined): string =>
  staged ? `would ${staged.allowed ? "allow" : "deny"}: ${reasonText(staged)}` : "";

/** Describes the gaps in the nodes' flow logs. */
export const flowLogWarnings = (nodes: readonly FlowLogStatus[]): string[] =>
  nodes.flatMap(({ node, problem, dropped, evicted }) => [
    ...(problem ? [`No flows from node ${node}: ${problem}`] : []),
    ...(dropped ? [`Node ${node} missed ${dropped} connections, which came too fast.`] : []),
    ...(evicted ? [`Node ${node} removed the ${evicted} oldest flows from its full log.`] : []),
  ]);
