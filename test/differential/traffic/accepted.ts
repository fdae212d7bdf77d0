// Where open traffic fares differently with kubun than with upstream's kube-proxy and CoreDNS.
import type { Row } from "../row.ts";

export interface Pattern {
  /** Matches "SIDE, after EVENT: OBSERVATION". */
  path: RegExp;
  ours: RegExp;
}

const trafficDifferences: readonly Row<Pattern>[] = [
  {
    accepts: [{ path: /after (a deletion|the last endpoint).*: open udp/, ours: /^ends$/ }],
    difference: "A UDP flow ends with its Service, and with the last serving endpoint.",
    reason: "The address may be another pod's by then. Upstream fixed this after 1.34.",
  },
  {
    accepts: [{ path: /^userspace, .*: open udp .*which is gone/, ours: /^ends$/ }],
    difference: "In userspace mode, a UDP flow ends when its Service loses that port or address.",
    reason: "The flow's datagrams pass through the socket of that port.",
  },
  {
    accepts: [
      { path: /^userspace, after .* of kube-proxy.*: open tcp/, ours: /^ends$/ },
      { path: /^userspace, after .* of kube-proxy.*: stream/, ours: /^(E[A-Z]+|closed)$/ },
      { path: /^userspace, after a crash .*: open (udp|session)/, ours: /^(kept,)?moved$/ },
      { path: /^userspace, after .* of kube-proxy without the API server/, ours: /./ },
    ],
    difference:
      "In userspace mode, TCP connections end with the process, and Services wait for the next one's first sync. A crash also loses UDP flows, and the last second of session affinity.",
    reason: "The process carries the traffic itself.",
  },
  {
    accepts: [{ path: /of kube-proxy without the API server: \/livez/, ours: /^passes$/ }],
    difference: "/livez passes while kube-proxy waits for its first sync.",
    reason: "Upstream 1.34 does not listen until it has its Node, so a liveness probe restarts it.",
  },
];

export const isAccepted = (path: string, ours: string): boolean =>
  trafficDifferences.some(({ accepts = [] }) =>
    accepts.some((pattern) => pattern.path.test(path) && pattern.ours.test(ours)),
  );
