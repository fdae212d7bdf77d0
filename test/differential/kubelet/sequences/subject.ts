// One pod on one kubelet: what can be seen of it, and whether the kubelet has more to do.
import type * as core from "../../../../src/api/gen/core/v1.ts";
import type * as discovery from "../../../../src/api/gen/discovery/v1.ts";
import { condition } from "../../../../src/api/rules/conditions.ts";
import { initAndRegularContainers, isSidecar, isTerminal } from "../../../../src/api/rules/pods.ts";
import { shouldRestartAfterExit } from "../../../../src/api/rules/restarts.ts";
import { impossibleStates } from "../../../../src/testing/pod-states.ts";
import { type ContainerJournal, type Journal, type ProbeType, probeTypes } from "./journal.ts";
import { SLOW_PERIOD } from "./pods.ts";

/** Values by their path. */
export type View = Record<string, string>;

function stateOf({ name, state, lastState, restartCount }: core.ContainerStatus): string {
  // Before 1.35, upstream gives a sidecar no waiting reason if the pod's policy would not restart it.
  if (name.includes("sidecar") && state?.waiting && lastState?.terminated) state = lastState;
  if (state?.running) return `run ${restartCount} is running`;
  if (state?.terminated) return `run ${restartCount} exited with ${state.terminated.exitCode}`;
  return `waiting: ${state?.waiting?.reason}`;
}

const statusesOf = ({ status }: core.Pod): core.ContainerStatus[] => [
  ...(status?.initContainerStatuses ?? []),
  ...(status?.containerStatuses ?? []),
];

function statusView(pod: core.Pod): View {
  const view: View = { phase: `${pod.status?.phase} ${pod.status?.reason ?? ""}`.trim() };
  for (const type of ["Initialized", "ContainersReady", "Ready"]) {
    const { status, reason = "" } = condition(pod, type) ?? {};
    if (status) view[type] = `${status} ${reason}`.trim();
  }
  // Before 1.36, upstream takes it back if a sidecar is down while all containers wait to restart.
  const waitsToRestart = ({ state, lastState }: core.ContainerStatus): boolean =>
    Boolean(state?.waiting && lastState?.terminated);
  if (pod.status?.containerStatuses?.some(waitsToRestart)) delete view.Initialized;
  const hasFailed = condition(pod, "Ready")?.reason === "PodFailed";
  for (const status of statusesOf(pod)) {
    view[`[${status.name}].state`] = stateOf(status);
    // Upstream drops the probe results of a failed pod, and then shows its containers as ready.
    if (hasFailed && status.state?.running) {
      // A sidecar that never passed its startup probe counts as started too.
      if (status.name.includes("sidecar")) delete view.Initialized;
      continue;
    }
    view[`[${status.name}].started`] = String(status.started);
    view[`[${status.name}].ready`] = String(status.ready);
  }
  return view;
}

/** Whether a container has this probe, with a short period. */
export const isProbedFor = (spec: core.Container, type: ProbeType): boolean =>
  (spec[`${type}Probe`]?.periodSeconds ?? SLOW_PERIOD) < SLOW_PERIOD;

export class Subject {
  pod: core.Pod;
  endpoint: discovery.Endpoint | undefined;
  /** The values that each field of the status has had since the last move. */
  readonly history = new Map<string, string[]>();
  /** What its statuses have shown that upstream never shows. */
  readonly impossible = new Set<string>();
  readonly #journal: Journal;

  constructor(pod: core.Pod, journal: Journal) {
    this.pod = pod;
    this.#journal = journal;
  }

  get containers(): core.Container[] {
    return initAndRegularContainers(this.pod.spec);
  }

  get isTerminating(): boolean {
    return Boolean(this.pod.metadata.deletionTimestamp || this.pod.spec.activeDeadlineSeconds);
  }

  /** Whether the kubelet is in the middle of a sync, and waits for a container. */
  get isBlocked(): boolean {
    return this.containers.some((c) => this.journalOf(c).held.some((step) => step !== "listen"));
  }

  /**
   * Whether all containers have exited while the last sidecar has not started again. Before 1.36,
   * upstream then holds back their restart (kubernetes#137146), and we do not.
   */
  get isInitializingAgain(): boolean {
    const last = this.pod.spec.initContainers?.at(-1);
    if (!last || !isSidecar(last) || this.isTerminating) return false;
    const waitsToRestart = (spec: core.Container): boolean => {
      const { exitCode } = this.journalOf(spec);
      return exitCode !== undefined && this.restartsAfter(spec, exitCode);
    };
    const { containers } = this.pod.spec;
    return (
      !(this.isShownAlive(last) && this.statusOf(last)?.started) &&
      containers.some(waitsToRestart) &&
      !containers.some((spec) => this.journalOf(spec).isAlive)
    );
  }

  journalOf({ name }: { name: string }): ContainerJournal {
    return this.#journal.of(`/${this.pod.metadata.namespace}/${this.pod.metadata.name}/${name}`);
  }

  statusOf({ name }: core.Container): core.ContainerStatus | undefined {
    return statusesOf(this.pod).find((status) => status.name === name);
  }

  /** Whether the status shows the run of a container that is alive. */
  isShownAlive(spec: core.Container): boolean {
    const { state, restartCount } = this.statusOf(spec) ?? {};
    const { isAlive, runs } = this.journalOf(spec);
    return isAlive && state?.running !== undefined && restartCount === runs - 1;
  }

  restartsAfter(spec: core.Container, exitCode: number): boolean {
    const isInit = this.pod.spec.initContainers?.includes(spec) && !isSidecar(spec);
    return !(isInit && exitCode === 0) && shouldRestartAfterExit(spec, this.pod.spec, exitCode);
  }

  /** How often a container has started, ended its postStart hook, or exited. */
  get turnover(): number {
    let sum = 0;
    for (const spec of this.containers) {
      const { runs, isAlive, counts, held } = this.journalOf(spec);
      const exits = runs - Number(isAlive);
      const hooks = (counts.postStart ?? 0) - Number(held.includes("postStart"));
      sum += runs + exits + hooks;
    }
    return sum;
  }

  /** Seconds from the start of a "late" or "slow" container to the effect of its probe. */
  get probeDelay(): number | undefined {
    const { name } = this.containers[0]!;
    const { run, readiness, signal } = this.journalOf({ name }).firstAt;
    const effect = name === "late" ? readiness : name === "slow" ? signal : undefined;
    return effect && Math.round((effect - run!) / 1000);
  }

  update(pod: core.Pod): void {
    this.pod = pod;
    for (const state of impossibleStates(pod)) this.impossible.add(state);
    for (const [path, value] of Object.entries(statusView(pod))) {
      const values = this.history.get(path) ?? [];
      if (values.at(-1) !== value) this.history.set(path, [...values, value]);
    }
  }

  view(): View {
    const view = statusView(this.pod);
    const { ready = false, serving = false } = this.endpoint?.conditions ?? {};
    view.endpoint = `ready: ${ready}, serving: ${serving}`;
    for (const spec of this.containers) {
      const { counts, probed, isAlive } = this.journalOf(spec);
      view[`[${spec.name}].journal`] = Object.entries(counts).sort().join(" ");
      if (isAlive && !this.isTerminating)
        view[`[${spec.name}].probes`] = [...probed].sort().join(" ");
    }
    return view;
  }

  /** Two kubelets that are equally far behind would look equal. */
  isAtRest(): boolean {
    if (isTerminal(this.pod)) return true;
    if (this.containers[0]!.name === "slow")
      return this.journalOf({ name: "slow" }).held.includes("signal");
    if (!this.containers.every((spec) => this.#hasProbeResults(spec))) return false;
    if (this.isBlocked) return this.#haveTraps();
    if (this.isTerminating) return false;
    const { initContainers = [], containers } = this.pod.spec;
    const blocking = initContainers.findIndex((spec) =>
      isSidecar(spec) ? !this.statusOf(spec)?.started : this.journalOf(spec).exitCode !== 0,
    );
    const isInitializing = blocking >= 0 && containers.every((c) => this.journalOf(c).runs === 0);
    const due = isInitializing ? initContainers.slice(0, blocking + 1) : this.containers;
    const isAlive = (spec: core.Container): boolean => this.journalOf(spec).isAlive;
    return (
      due.every((spec) => this.#isUpToDate(spec)) &&
      (isInitializing ? isAlive(due.at(-1)!) : containers.some(isAlive))
    );
  }

  #isUpToDate(spec: core.Container): boolean {
    const { exitCode } = this.journalOf(spec);
    if (exitCode === undefined) return this.isShownAlive(spec);
    return !this.restartsAfter(spec, exitCode) && !this.statusOf(spec)?.state?.running;
  }

  /** A hook can be faster than its container's script, which would then miss a signal. */
  #haveTraps(): boolean {
    return this.containers.every((spec, i) => {
      const { held, isAlive } = this.journalOf(spec);
      const haveRun = this.containers.slice(0, i).every((c) => this.journalOf(c).runs > 0);
      return !held.includes("postStart") || (isAlive && haveRun);
    });
  }

  #hasProbeResults(spec: core.Container): boolean {
    const { state, started, ready } = this.statusOf(spec) ?? {};
    const { counts, failing, probed, held, isAlive } = this.journalOf(spec);
    if (!state?.running || this.pod.spec.activeDeadlineSeconds) return true;
    // An exec probe of a container that has exited has no result.
    if (!isAlive) return !(ready && spec.readinessProbe?.httpGet && isProbedFor(spec, "readiness"));
    if (!this.isShownAlive(spec)) return true;
    if (spec.name === "late") return counts.listen === 1 && ready !== held.includes("listen");
    return probeTypes
      .filter((type) => isProbedFor(spec, type) && (started || type === "startup"))
      .filter((type) => type === "readiness" || !this.isTerminating)
      .every((type) => {
        if (!probed.has(type)) return false;
        if (type === "liveness") return !failing.has(type) || held.length > 0;
        return (type === "startup" ? started : ready) !== failing.has(type);
      });
  }
}
