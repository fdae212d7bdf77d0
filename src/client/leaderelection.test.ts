import { expect, test } from "bun:test";
import type * as coordinationV1 from "../api/gen/coordination/v1.ts";
import { internalError } from "../api/status.ts";
import { SimulatedClock, wait } from "../platform/time/clock.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { type LeaderElectionOptions, LeaderElector } from "./leaderelection.ts";
import { leases, resource } from "./resources.ts";

const quiet = { info() {}, warn() {}, error() {} };
const settle = async () => {
  for (let i = 0; i < 20; i++) await new Promise((resolve) => setImmediate(resolve));
};

function candidate(
  api: MemoryApi,
  clock: SimulatedClock,
  identity: string,
  log: string[],
  work?: LeaderElectionOptions["work"],
) {
  const stop = new AbortController();
  const elector = new LeaderElector(api, {
    namespace: "kube-system",
    name: "lock",
    identity,
    clock,
    log: quiet,
    work,
    onStartedLeading: () => log.push(`${identity} leads`),
    onStoppedLeading: () => log.push(`${identity} stopped`),
  });
  return { run: elector.run(stop.signal), stop: () => stop.abort() };
}

async function advance(clock: SimulatedClock, seconds: number): Promise<void> {
  for (let i = 0; i < seconds * 2; i++) {
    clock.advance(500);
    await settle();
  }
}

const lease = (api: MemoryApi) =>
  resource<coordinationV1.Lease>(api, leases, "kube-system").get("lock");

test("one of two candidates leads, and the other takes over as soon as the lease is released", async () => {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  const log: string[] = [];
  const a = candidate(api, clock, "a", log);
  await settle();
  const b = candidate(api, clock, "b", log);
  await advance(clock, 60);
  expect(log).toEqual(["a leads"]);
  expect((await lease(api)).spec).toMatchObject({
    holderIdentity: "a",
    leaseDurationSeconds: 15,
    leaseTransitions: 0,
  });
  a.stop();
  await settle();
  expect((await lease(api)).spec.holderIdentity).toBe("");
  await advance(clock, 5);
  expect(log).toEqual(["a leads", "a stopped", "b leads"]);
  expect((await lease(api)).spec).toMatchObject({ holderIdentity: "b", leaseTransitions: 1 });
  b.stop();
  await settle();
  await Promise.all([a.run, b.run]);
});

test("a leader that can't renew stops before another may take over", async () => {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  const log: string[] = [];
  const a = candidate(api, clock, "a", log);
  await settle();
  const begin = clock.now();
  const b = candidate(api, clock, "b", log);
  await advance(clock, 4);
  let stoppedAt = 0;
  api.beforeWrite = (verb, _, object) => {
    if (verb === "update" && (object as coordinationV1.Lease).spec.holderIdentity === "a")
      throw internalError("cut off");
  };
  for (let i = 0; i < 60 && log.length < 3; i++) {
    await advance(clock, 0.5);
    if (log.includes("a stopped") && !stoppedAt) stoppedAt = clock.now() - begin;
  }
  expect(log).toEqual(["a leads", "a stopped", "b leads"]);
  expect(stoppedAt).toBeLessThan(15_000);
  b.stop();
  await settle();
  await Promise.all([a.run, b.run]);
});

test("a leader whose requests hang stops before another may take over", async () => {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  const log: string[] = [];
  const a = candidate(api, clock, "a", log);
  await settle();
  const b = candidate(api, clock, "b", log);
  await advance(clock, 4);
  const update = api.update.bind(api);
  const never = new Promise<never>(() => {});
  api.update = (target, object) =>
    (object as coordinationV1.Lease).spec.holderIdentity === "a"
      ? never
      : (update(target, object) as Promise<never>);
  await advance(clock, 30);
  expect(log).toEqual(["a leads", "a stopped", "b leads"]);
  b.stop();
  await settle();
  await Promise.all([a.run, b.run]);
});

test("a leader that was too busy to renew in time continues, unless another has taken over", async () => {
  class BusyClock extends SimulatedClock {
    until = 0;
    override after(ms: number, fn: () => void) {
      return super.after(ms, () =>
        this.elapsed() < this.until ? void super.after(this.until - this.elapsed(), fn) : fn(),
      );
    }
  }
  const [mine, others] = [new BusyClock(), new SimulatedClock()];
  const api = new MemoryApi(others);
  const update = api.update.bind(api);
  api.update = async (target, object) => {
    // Simulate the response's latency.
    if ((object as coordinationV1.Lease).spec.holderIdentity === "a") await wait(mine, 5);
    return update(target, object) as Promise<never>;
  };
  const log: string[] = [];
  const a = candidate(api, mine, "a", log);
  await settle();
  for (const seconds of [12, 14]) {
    mine.until = mine.elapsed() + seconds * 1000;
    await advance(mine, 20);
  }
  expect(log).toEqual(["a leads"]);
  const b = candidate(api, others, "b", log);
  mine.until = mine.elapsed() + 30_000;
  await advance(others, 30);
  expect(log).toEqual(["a leads", "b leads"]);
  await advance(mine, 33);
  expect(log).toEqual(["a leads", "b leads", "a stopped"]);
  b.stop();
  await settle();
  await Promise.all([a.run, b.run]);
});

test("inconsistent durations are rejected", () => {
  const options = {
    namespace: "n",
    name: "l",
    identity: "i",
    onStartedLeading() {},
    onStoppedLeading() {},
  };
  expect(
    () =>
      new LeaderElector(new MemoryApi(), {
        ...options,
        leaseDuration: 10_000,
        renewDeadline: 10_000,
      }),
  ).toThrow(RangeError);
  expect(
    () =>
      new LeaderElector(new MemoryApi(), { ...options, renewDeadline: 2_000, retryPeriod: 2_000 }),
  ).toThrow(RangeError);
});

test("wall clock changes neither expire a live leader's lease nor extend a dead one's", async () => {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  const log: string[] = [];
  const a = candidate(api, clock, "a", log);
  await settle();
  const b = candidate(api, clock, "b", log);
  await advance(clock, 4);
  clock.stepWallClock(3_600_000);
  await advance(clock, 30);
  expect(log).toEqual(["a leads"]);
  clock.stepWallClock(-7_200_000);
  api.beforeWrite = (verb, _, object) => {
    if (verb === "update" && (object as coordinationV1.Lease).spec.holderIdentity === "a")
      throw internalError("cut off");
  };
  await advance(clock, 30);
  expect(log).toEqual(["a leads", "a stopped", "b leads"]);
  b.stop();
  await settle();
  await Promise.all([a.run, b.run]);
});

test("a leader whose watches stay broken stops its work and releases the lease", async () => {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  const log: string[] = [];
  let problem: string | undefined = "watch of pods: refused";
  const work = { apiProblem: () => problem, stop: async () => void log.push("work stopped") };
  const a = candidate(api, clock, "a", log, work);
  await advance(clock, 8);
  problem = undefined;
  await advance(clock, 20);
  expect(log).toEqual(["a leads"]);
  problem = "watch of pods: refused";
  await advance(clock, 14);
  expect(log).toEqual(["a leads", "work stopped", "a stopped"]);
  expect((await lease(api)).spec.holderIdentity).toBeFalsy();
  await a.run;
});
