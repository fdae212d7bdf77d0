// Takes a pod through the same moves on both kubelets, and compares after each.
import { setTimeout as sleep } from "node:timers/promises";
import type * as core from "../../../../src/api/gen/core/v1.ts";
import type * as discovery from "../../../../src/api/gen/discovery/v1.ts";
import { isTerminal } from "../../../../src/api/rules/pods.ts";
import { InformerFactory } from "../../../../src/client/informer.ts";
import { endpointSlices, pods } from "../../../../src/client/resources.ts";
import type { ApiTransport } from "../../../../src/client/transport.ts";
import { seeded } from "../../../../src/testing/seed.ts";
import { Random } from "../../api/edits.ts";
import type { Difference } from "../../findings.ts";
import type { Journal } from "./journal.ts";
import { type Move, nextMove } from "./moves.ts";
import { generatePod, type Place } from "./pods.ts";
import { isProbedFor, Subject } from "./subject.ts";

// Time is counted in polls, so a process that gets no CPU loses none.
const POLL_INTERVAL = 250;
/** Polls without a change after which kubelets that agree are done. It covers two relists. */
const EQUAL_AFTER = 9;
/** Polls without a change after which a difference stays. */
const DIFFERENT_AFTER = 240;

export interface Result {
  spec: core.PodSpec;
  moves: Move[];
  differences: Difference[];
}

type Pair = readonly [ours: Subject, upstream: Subject];

const targetOf = ({ pod: { metadata } }: Subject) => ({
  ...pods,
  namespace: metadata.namespace!,
  name: metadata.name!,
});

function isSubsequence(part: readonly string[], whole: readonly string[]): boolean {
  let found = 0;
  for (const value of whole) if (value === part[found]) found++;
  return found === part.length;
}

/** The states around a container's start or exit, none of which promises anything. */
const PASSING =
  /^(false|False ContainersNot\w+|Pending|waiting: (ContainerCreating|PodInitializing)|run \d+ exited .*)$/;

/**
 * We may skip a state of upstream's, but never add one or change their order. Upstream writes one
 * status at a time for all pods, so on a busy node it skips the passing states of a restart.
 */
function sequenceDifferences([ours, upstream]: Pair, hadTurnover: boolean): Difference[] {
  const lasting = (values: readonly string[]): string[] =>
    values
      .filter((value) => !(hadTurnover && PASSING.test(value)))
      .filter((value, i, all) => value !== all[i - 1]);
  return [...ours.history]
    .map(([path, values]) => ({ path, ours: values, upstream: upstream.history.get(path) ?? [] }))
    .filter((difference) => !isSubsequence(lasting(difference.ours), difference.upstream))
    .map((difference) => ({ ...difference, path: `sequence of ${difference.path}` }));
}

/** Upstream's timer starts before its container, so a slow start of a busy node shortens its delay. */
function delayDifferences([{ probeDelay: ours }, { probeDelay: upstream }]: Pair): Difference[] {
  const isSooner = ours !== undefined && upstream !== undefined && ours < upstream / 2;
  return isSooner ? [{ path: "seconds until a probe takes effect", ours, upstream }] : [];
}

/** An entry of upstream's means that `impossibleStates` is wrong. */
function stateDifferences(pair: Pair): Difference[] {
  const [ours, upstream] = pair.map(({ impossible }) => [...impossible]) as [string[], string[]];
  return ours.length + upstream.length > 0 ? [{ path: "impossible states", ours, upstream }] : [];
}

/**
 * What differs once both kubelets are at rest.
 * @param turnover that of our pod before the move
 */
async function compare(pair: Pair, turnover: number): Promise<Difference[]> {
  for (let quiet = 0, last = ""; ; quiet++) {
    await sleep(POLL_INTERVAL);
    const [ours = {}, upstream = {}] = pair.map((subject) => subject.view());
    const state = JSON.stringify([ours, upstream]);
    if (state !== last) quiet = 0;
    last = state;
    const differences = Object.keys({ ...ours, ...upstream })
      .filter((path) => ours[path] !== upstream[path])
      .map((path) => ({ path, ours: ours[path], upstream: upstream[path] }));
    const isDone = differences.length === 0 && pair.every((subject) => subject.isAtRest());
    if (isDone && quiet >= EQUAL_AFTER)
      return [
        ...sequenceDifferences(pair, pair[0].turnover > turnover),
        ...delayDifferences(pair),
        ...stateDifferences(pair),
      ];
    if (quiet < DIFFERENT_AFTER) continue;
    return differences.length > 0 ? differences : [{ path: "not at rest", ours, upstream }];
  }
}

export class Comparison implements AsyncDisposable {
  readonly #api: ApiTransport;
  readonly #journal: Journal;
  readonly #places: readonly Omit<Place, "name">[];
  readonly #informers: InformerFactory;
  readonly #subjects = new Map<string, Subject>();

  /** @param places ours, then upstream's */
  constructor(api: ApiTransport, journal: Journal, places: readonly Omit<Place, "name">[]) {
    this.#api = api;
    this.#journal = journal;
    this.#places = places;
    this.#informers = new InformerFactory(api);
    const onPod = (pod: core.Pod): void =>
      this.#subjects.get(`${pod.metadata.namespace}/${pod.metadata.name}`)?.update(pod);
    this.#informers.for(pods).on({ add: onPod, update: (_, pod) => onPod(pod) });
    const onSlice = (): void => this.#updateEndpoints();
    this.#informers.for(endpointSlices).on({ add: onSlice, update: onSlice, delete: onSlice });
    this.#informers.start();
  }

  /** Runs a pod to its end, or to the first move after which it differs. */
  async run(name: string, seed: number): Promise<Result> {
    await using cleanUp = new AsyncDisposableStack();
    const [ours, upstream] = await Promise.all(
      this.#places.map(async (place) => {
        const subject = await this.#create({ ...place, name }, seed);
        cleanUp.defer(() => this.#remove(subject));
        return subject;
      }),
    );
    const pair: Pair = [ours!, upstream!];
    const random = new Random(seeded(seed + 1));
    const moves: Move[] = [];
    for (let turnover = 0; ;) {
      const differences = await compare(pair, turnover);
      turnover = pair[0].turnover;
      if (pair[1].isInitializingAgain) return { spec: pair[1].pod.spec, moves, differences: [] };
      if (differences.length > 0 || isTerminal(pair[1].pod))
        return { spec: pair[1].pod.spec, moves, differences };
      const move = nextMove(random, pair[1], moves.length);
      moves.push(move);
      await Promise.all(pair.map((subject) => this.#apply(subject, move)));
    }
  }

  [Symbol.asyncDispose](): PromiseLike<void> {
    return this.#informers[Symbol.asyncDispose]();
  }

  async #create(place: Place, seed: number): Promise<Subject> {
    const { namespace, name } = place;
    const pod = generatePod(new Random(seeded(seed)), place);
    const subject = new Subject({ ...pod, metadata: { name, namespace } }, this.#journal);
    for (const spec of subject.containers) {
      const { failing } = subject.journalOf(spec);
      if (spec.startupProbe) failing.add("startup");
      if (spec.livenessProbe && !isProbedFor(spec, "liveness")) failing.add("liveness");
    }
    this.#subjects.set(`${namespace}/${name}`, subject);
    await this.#api.create({ ...pods, namespace }, pod);
    return subject;
  }

  async #apply(subject: Subject, move: Move): Promise<void> {
    for (const [path, values] of subject.history) subject.history.set(path, values.slice(-1));
    if (move.type === "probe") {
      subject.journalOf(move).failing[move.fails ? "add" : "delete"](move.probe);
    } else if (move.type === "release") {
      const journal = subject.journalOf(move);
      const spec = subject.containers.find(({ name }) => name === move.name)!;
      // The next run is healthy.
      if (move.step === "signal" && isProbedFor(spec, "liveness"))
        journal.failing.delete("liveness");
      journal.release(move.step, move.code);
    } else if (move.type === "deletion") await this.#api.delete(targetOf(subject));
    else await this.#api.patch(targetOf(subject), "merge", { spec: { activeDeadlineSeconds: 1 } });
  }

  /** Also lets go of the containers of a pod that has not reached its end. */
  async #remove(subject: Subject): Promise<void> {
    const target = targetOf(subject);
    this.#subjects.delete(`${target.namespace}/${target.name}`);
    await this.#api.delete(target, { gracePeriodSeconds: 0 });
    await this.#api.patch(target, "merge", { metadata: { finalizers: null } });
    for (const spec of subject.containers) subject.journalOf(spec).releaseForever();
  }

  #updateEndpoints(): void {
    const slices: discovery.EndpointSlice[] = this.#informers.for(endpointSlices).lister.list();
    const endpoints = new Map(
      slices
        .flatMap((slice) => slice.endpoints ?? [])
        .map((endpoint) => [
          `${endpoint.targetRef?.namespace}/${endpoint.targetRef?.name}`,
          endpoint,
        ]),
    );
    for (const [key, subject] of this.#subjects) subject.endpoint = endpoints.get(key);
  }
}
