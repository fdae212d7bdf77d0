import { expect, test } from "bun:test";
import { microTimestamp } from "../../api/rules/time.ts";
import { leases, resource } from "../../client/resources.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { eventually } from "../../testing/until.ts";
import { LeaderElected } from "./leader-elected.ts";
import { SoleLease } from "./sole-lease.ts";

const name = "kube-scheduler";

function setUp({ runsBesideHolder = false } = {}) {
  const transport = new MemoryApi();
  const clock = new SimulatedClock(Date.now());
  const api = resource(transport, leases, "kube-system");
  const state = { running: 0 };
  const make = () => {
    let hasStarted = false;
    return {
      name,
      async start() {
        hasStarted = true;
        state.running++;
      },
      async stop() {
        if (hasStarted) state.running--;
        hasStarted = false;
      },
      notReady: () => undefined,
    };
  };
  const stack = new AsyncDisposableStack();
  return {
    clock,
    state,
    async start(identity?: string): Promise<LeaderElected> {
      const soleLease = new SoleLease(transport, name, clock);
      const elected = new LeaderElected({
        name,
        lease: name,
        identity,
        transport,
        soleLease,
        runsBesideHolder,
        make,
      });
      stack.defer(() => elected.stop());
      await elected.start();
      return elected;
    },
    expectHolder: (holder: string) =>
      eventually(async () => expect((await api.get(name)).spec?.holderIdentity).toBe(holder)),
    async giveTo(holderIdentity: string, age = 0): Promise<void> {
      await api.delete(name).catch(() => undefined);
      const renewTime = microTimestamp(clock.now() - age);
      await api.create({
        metadata: { name },
        spec: { holderIdentity, renewTime, leaseDurationSeconds: 15 },
      });
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

test("a single control plane holds the Lease, and does not wait for it after a restart", async () => {
  await using plane = setUp();
  const first = await plane.start();
  await plane.expectHolder("kubun-up");
  await first.stop();
  await plane.start();
  expect(plane.state.running).toBe(1);
});

test("it takes an expired Lease at once, and stands by behind a live one", async () => {
  await using expired = setUp();
  await expired.giveTo("other", 16_000);
  await expired.start();
  expect(expired.state.running).toBe(1);
  await expired.expectHolder("kubun-up");

  await using live = setUp();
  await live.giveTo("other");
  expect((await live.start()).address).toBe("standby");
  expect(live.state.running).toBe(0);
});

test("it stops its component when another candidate has taken the Lease", async () => {
  await using plane = setUp();
  const elected = await plane.start();
  await plane.expectHolder("kubun-up");
  await plane.giveTo("other");
  plane.clock.advance(10_000);
  await eventually(() => expect(elected.address).toBe("standby"));
  expect(plane.state.running).toBe(0);
  expect(elected.findings).toMatchObject([{ code: "LeaseTaken" }]);
  // With several control planes, a standby is normal.
  await elected.enableLeaderElection("one_1");
  expect(elected.findings).toEqual([]);
});

test("a scheduler keeps running beside the holder, and takes the Lease when that has gone", async () => {
  await using plane = setUp({ runsBesideHolder: true });
  await plane.giveTo("other");
  const elected = await plane.start();
  await eventually(() => expect(elected.findings).toMatchObject([{ code: "LeaseShared" }]));
  expect(plane.state.running).toBe(1);
  await plane.expectHolder("other");
  plane.clock.advance(20_000);
  await plane.expectHolder("kubun-up");
  await eventually(() => expect(elected.findings).toEqual([]));
  expect(plane.state.running).toBe(1);
});

test("an election does not wait for the single control plane's Lease", async () => {
  await using growing = setUp();
  const elected = await growing.start();
  await growing.expectHolder("kubun-up");
  await elected.enableLeaderElection("one_1");
  await growing.expectHolder("one_1");

  await using restarted = setUp();
  const first = await restarted.start();
  await restarted.expectHolder("kubun-up");
  await first.stop();
  await restarted.start("one_1");
  await restarted.expectHolder("one_1");
});
