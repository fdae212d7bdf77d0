// Generates pods whose containers report each step of their life to the journal, and wait there.
import type * as core from "../../../../src/api/gen/core/v1.ts";
import { IMAGE } from "../../../../src/kubelet/testing/node.ts";
import type { Random } from "../../api/edits.ts";
import { type ProbeType, probeTypes, responses } from "./journal.ts";

export interface Place {
  /** Also the name of the node. */
  namespace: string;
  name: string;
  /** The address of the journal. */
  host: string;
  port: number;
}

/** Seconds of a period that does not end during the test, however busy the machine is. */
const LONG_PERIOD = 360_000;
/** Seconds of a period whose first probe the test waits for. */
export const SLOW_PERIOD = 20;
export const LABELS = { app: "sequence" };

/** With `listensLate`, the container opens its port only when the step "listen" is released. */
function container(place: Place, name: string, port?: number, listensLate = false): core.Container {
  const relay = `nc -ll -p ${port} -e nc ${place.host} ${place.port}`;
  const script = [
    "trap 'exit `wget -qO- $URL/signal`' TERM",
    ...(port ? [listensLate ? `(wget -qO- $URL/listen; ${relay}) &` : `${relay} &`] : []),
    "(exit `wget -qO- $URL/run`) &",
    "wait $!",
  ];
  const url = `http://${place.host}:${place.port}/${place.namespace}/${place.name}/${name}`;
  return {
    name,
    image: IMAGE,
    command: ["sh", "-c", script.join("\n")],
    env: [{ name: "URL", value: url }],
  };
}

const hook = (step: string): core.LifecycleHandler => ({
  exec: { command: ["sh", "-c", `exit \`wget -qO- $URL/${step}\``] },
});

function longRunning(random: Random, place: Place, name: string, port: number): core.Container {
  const probe = (type: ProbeType, more: core.Probe): core.Probe => {
    const path = `/${place.namespace}/${place.name}/${name}/${type}`;
    // An exec probe costs a hundred times as much.
    const action = random.chance(0.1)
      ? { exec: { command: ["wget", "-qO-", `$(URL)/${type}`] }, periodSeconds: 4 }
      : { httpGet: { port, path: `${path}?${random.below(responses.length)}` }, periodSeconds: 2 };
    return { ...action, timeoutSeconds: 60, ...more };
  };
  // The liveness probe of a slow start fails, but it is not due yet.
  const liveness = random.chance(0.3)
    ? { periodSeconds: LONG_PERIOD, failureThreshold: 1 }
    : { failureThreshold: 2 };
  return {
    ...container(place, name, port),
    lifecycle: random.some(0.3, { postStart: hook("postStart"), preStop: hook("preStop") }),
    ...random.some(0.2, { startupProbe: probe("startup", { failureThreshold: 10_000 }) }),
    ...random.some(0.45, {
      readinessProbe: probe("readiness", { failureThreshold: 2 }),
      livenessProbe: probe("liveness", liveness),
    }),
  };
}

/**
 * A container for which the time of a probe matters. "late" opens its port after upstream's extra
 * readiness probes, and "slow" is killed by its first liveness or startup probe that counts.
 */
function timed(random: Random, place: Place): core.Container {
  const type = random.pick(probeTypes);
  const name = type === "readiness" ? "late" : "slow";
  const probe: core.Probe = {
    httpGet: { port: 8000, path: `/${place.namespace}/${place.name}/${name}/${type}` },
    initialDelaySeconds: random.pick([0, 0, 1]),
    periodSeconds: SLOW_PERIOD,
    timeoutSeconds: 60,
    failureThreshold: 1,
  };
  return { ...container(place, name, 8000, name === "late"), [`${type}Probe`]: probe };
}

function podSpec(random: Random, place: Place): core.PodSpec {
  if (random.chance(0.08)) return { restartPolicy: "Never", containers: [timed(random, place)] };
  const init = (i: number): core.Container =>
    random.chance(0.6)
      ? { ...longRunning(random, place, `init-sidecar${i}`, 8100 + i), restartPolicy: "Always" }
      : container(place, `init${i}`);
  return {
    restartPolicy: random.pick(["Always", "Always", "OnFailure", "Never"]),
    initContainers: Array.from({ length: random.pick([0, 0, 1, 1, 2]) }, (_, i) => init(i)),
    containers: Array.from({ length: random.pick([1, 1, 2]) }, (_, i) =>
      longRunning(random, place, `app${i}`, 8000 + i),
    ),
  };
}

export function generatePod(random: Random, place: Place): core.Pod {
  return {
    // The finalizer keeps the last status.
    metadata: { name: place.name, labels: LABELS, finalizers: ["example.com/test"] },
    spec: {
      nodeName: place.namespace,
      automountServiceAccountToken: false,
      enableServiceLinks: false,
      terminationGracePeriodSeconds: 3600,
      ...podSpec(random, place),
    },
  };
}
