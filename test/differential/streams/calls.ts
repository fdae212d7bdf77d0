// Generated calls of exec, attach, port-forward and logs, and the pod that they go to.
import { IMAGE } from "../../../src/kubelet/testing/node.ts";
import {
  EXEC_V5,
  execStreams,
  portForwardChannelProtocols,
  websocketExecProtocols,
} from "../../../src/rpc/remotecommand/protocol.ts";
import type { Random } from "../api/edits.ts";

export interface Call {
  /** Below the pod, with the query. */
  path: string;
  transport: "websocket" | "spdy" | "http";
  /** The WebSocket subprotocols to offer. */
  protocols?: readonly string[];
  /** Bytes for stdin. */
  input?: number;
}

const OPEN_PORT = 8000;
const CLOSED_PORT = 8001;

/** The test waits for the log's last line, so the port must be open before that. */
const SCRIPT = [
  `busybox nc -ll -p ${OPEN_PORT} -e busybox seq 30000 &`,
  `until grep -qis ':${OPEN_PORT.toString(16)} ' /proc/net/tcp /proc/net/tcp6; do sleep 0.02; done`,
  "seq 20000",
  "wait",
].join("\n");

export const podSpec = {
  terminationGracePeriodSeconds: 0,
  containers: [
    {
      name: "main",
      image: IMAGE,
      command: ["sh", "-c", SCRIPT],
    },
    { name: "waiting", image: "kubun.test/absent:1", imagePullPolicy: "Never" },
  ],
};

const containerOf = (random: Random): string =>
  random.chance(0.8) ? "main" : random.pick(["waiting", "waiting", "absent", ""]);
const flag = (isOn: boolean, random: Random): string =>
  random.pick(isOn ? ["true", "True", "1"] : ["false", "False", "0"]);

function transportOf(
  known: readonly string[],
  random: Random,
): Pick<Call, "transport" | "protocols"> {
  const protocols = Array.from({ length: random.pick([1, 1, 2]) }, () =>
    random.pick([...known, known[0]!, "unknown"]),
  );
  return random.chance(0.25)
    ? { transport: "spdy" }
    : { transport: "websocket", protocols: [...new Set(protocols)].filter(Boolean) };
}

function exec(random: Random): Call {
  const { transport, protocols } = transportOf(websocketExecProtocols, random);
  const input = random.pick([0, 0, 5, 300_000]);
  // Older WebSocket protocols cannot close stdin.
  const canCloseStdin = transport === "spdy" || protocols!.includes(EXEC_V5);
  const read = canCloseStdin ? "cat" : `head -c ${input}`;
  const script = [
    input ? `${read} | busybox wc -c` : ":",
    random.pick([":", "echo a", "seq 50000"]),
    random.pick([":", "echo b >&2"]),
    `exit ${random.pick([0, 0, 3])}`,
  ];
  const streams = {
    stdin: flag(input > 0, random),
    stdout: flag(true, random),
    stderr: flag(random.chance(0.7), random),
  };
  const query = new URLSearchParams({
    container: containerOf(random),
    ...streams,
    tty: flag(!input && random.chance(0.2), random),
  });
  // See the accepted differences.
  if (execStreams(query).tty && !canCloseStdin) query.set("stdin", "true");
  for (const word of ["sh", "-c", script.join("; ")]) query.append("command", word);
  return { path: `exec?${query}`, transport, protocols, input };
}

/** One that succeeds would not end. It takes the way of an exec. */
const refusedAttach = (random: Random): Call => ({
  path: `attach?stdout=1&container=${random.pick(["waiting", "absent"])}`,
  ...transportOf(websocketExecProtocols, random),
});

const portForward = (random: Random): Call => ({
  path: `portforward?ports=${random.pick([OPEN_PORT, OPEN_PORT, OPEN_PORT, CLOSED_PORT, "a"])}`,
  ...transportOf(portForwardChannelProtocols, random),
});

function log(random: Random): Call {
  const options = random.some(0.35, {
    tailLines: random.pick(["0", "3", "5000", "-1"]),
    limitBytes: random.pick(["7", "50000", "0"]),
    previous: flag(random.chance(0.3), random),
    sinceTime: random.pick(["2020-01-01T00:00:00Z", "2200-01-01T00:00:00Z"]),
  });
  const protocols = random.pick([[], ["binary.k8s.io"], ["base64.binary.k8s.io"]]);
  return {
    path: `log?${new URLSearchParams({ container: containerOf(random), ...options })}`,
    transport: random.pick(["http", "websocket"] as const),
    protocols,
  };
}

export const randomCall = (random: Random): Call =>
  random.pick([exec, exec, exec, exec, refusedAttach, portForward, portForward, log, log])(random);
