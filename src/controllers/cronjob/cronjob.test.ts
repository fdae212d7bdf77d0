import { afterEach, describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as batchV1 from "../../api/gen/batch/v1.ts";
import { timestamp } from "../../api/rules/time.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { cronJobs, jobs, resource } from "../../client/resources.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { CheckedManager } from "../../testing/checked-manager.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { until } from "../../testing/until.ts";
import { type CronPlan, delayAfterUpdate, reconcileCronJob, withActiveJob } from "./core.ts";

const at = (text: string) => Date.parse(text);

const cron = (
  spec: Partial<batchV1.CronJobSpec> = {},
  status: batchV1.CronJobStatus = {},
): batchV1.CronJob => ({
  metadata: {
    name: "c",
    namespace: "default",
    uid: "c",
    creationTimestamp: "2026-01-01T00:00:00Z",
  },
  spec: {
    schedule: "0 * * * *",
    timeZone: "UTC",
    jobTemplate: { spec: { template: {} } },
    ...spec,
  },
  status,
});
const job = (
  name: string,
  state?: "Complete" | "Failed",
  startTime: string | undefined = "2026-01-01T00:00:00Z",
): batchV1.Job => ({
  metadata: { name, uid: name, namespace: "default" },
  spec: { template: {} },
  status: {
    ...(startTime ? { startTime } : {}),
    ...(state
      ? { conditions: [{ type: state, status: "True" }], completionTime: "2026-01-01T00:30:00Z" }
      : {}),
  },
});
const active = (...names: string[]) => ({
  active: names.map((name) => ({
    kind: "Job",
    namespace: "default",
    name,
    uid: name,
    apiVersion: "batch/v1",
  })),
});
const eventsOf = (plan: CronPlan) => [
  ...plan.writes.map((w) => (w.op === "event" ? w.reason : w.op)),
  ...[...plan.overHistoryLimit, ...(plan.nextJob?.replaces ?? [])].map(
    (j) => `delete ${j.metadata.name}`,
  ),
  ...(plan.nextJob ? [`start ${timestamp(plan.nextJob.scheduledTime)}`] : []),
];

describe("a scheduled Job", () => {
  const run = (
    status: batchV1.CronJobStatus,
    spec: Partial<batchV1.CronJobSpec> = {},
    owned: batchV1.Job[] = [],
  ) => ({
    status,
    spec,
    owned,
  });
  const cases: [
    name: string,
    now: string,
    ReturnType<typeof run>,
    said: string[],
    next?: string,
  ][] = [
    [
      "is created at its schedule time",
      "01:00:05",
      run({}),
      ["start 2026-01-01T01:00:00Z"],
      "02:00:00",
    ],
    [
      "is created once",
      "01:00:05",
      run({ lastScheduleTime: "2026-01-01T01:00:00Z" }),
      [],
      "02:00:00",
    ],
    [
      "is created once, even if a user deleted it",
      "01:00:05",
      run({ lastScheduleTime: "2026-01-01T01:00:00Z", ...active("x") }),
      ["MissingJob"],
      "02:00:00",
    ],
    [
      "is created late for the most recent missed schedule",
      "05:30:00",
      run({}),
      ["start 2026-01-01T05:00:00Z"],
      "06:00:00",
    ],
    [
      "that was missed for longer than startingDeadlineSeconds is not created",
      "05:30:00",
      run({}, { startingDeadlineSeconds: 600 }),
      [],
      "06:00:00",
    ],
    [
      "within startingDeadlineSeconds is created",
      "05:05:00",
      run({}, { startingDeadlineSeconds: 600 }),
      ["start 2026-01-01T05:00:00Z"],
      "06:00:00",
    ],
    [
      "waits for a clock that was set back",
      "01:30:00",
      run({ lastScheduleTime: "2026-01-01T03:00:00Z" }),
      [],
      "04:00:00",
    ],
    ["is not created while suspended", "05:30:00", run({}, { suspend: true }), []],
    [
      "is not created if the schedule is invalid",
      "05:30:00",
      run({}, { schedule: "x" }),
      ["UnparseableSchedule"],
    ],
    [
      "is not created for an impossible date",
      "05:30:00",
      run({}, { schedule: "0 0 31 2 *" }),
      ["InvalidSchedule"],
    ],
    [
      "is not created in an unknown time zone",
      "05:30:00",
      run({}, { timeZone: "Mars/Base" }),
      ["UnknownTimeZone"],
    ],
    [
      "causes a warning if more than 100 schedules were missed",
      "05:30:30",
      run({}, { schedule: "* * * * *" }),
      ["TooManyMissedTimes", "start 2026-01-01T05:30:00Z"],
      "05:31:00",
    ],
    [
      "waits for the previous Job with Forbid",
      "01:00:05",
      run(active("old"), { concurrencyPolicy: "Forbid" }, [job("old")]),
      ["JobAlreadyActive"],
      "02:00:00",
    ],
    [
      "replaces the previous Job with Replace",
      "01:00:05",
      run(active("old"), { concurrencyPolicy: "Replace" }, [job("old")]),
      ["delete old", "start 2026-01-01T01:00:00Z"],
      "02:00:00",
    ],
    [
      "does not replace a manually created Job",
      "01:00:05",
      run({}, { concurrencyPolicy: "Replace" }, [job("manual")]),
      ["UnexpectedJob", "start 2026-01-01T01:00:00Z"],
      "02:00:00",
    ],
    [
      "does not wait for a manually created Job with Forbid",
      "01:00:05",
      run({}, { concurrencyPolicy: "Forbid" }, [job("manual")]),
      ["UnexpectedJob", "start 2026-01-01T01:00:00Z"],
      "02:00:00",
    ],
  ];
  for (const [name, now, { status, spec, owned }, expected, next] of cases)
    test(name, () => {
      const time = at(`2026-01-01T${now}Z`);
      const plan = reconcileCronJob(cron(spec, status), owned, time);
      expect(eventsOf(plan)).toEqual(expected);
      expect(plan.requeueAfter && timestamp(time + plan.requeueAfter)).toBe(
        next && `2026-01-01T${next}Z`,
      );
    });

  test("is named after its scheduled time, and annotated with it in the CronJob's time zone", () => {
    const plan = reconcileCronJob(
      cron({ timeZone: "Asia/Kolkata", schedule: "30 6 * * *" }),
      [],
      at("2026-01-01T01:00:05Z"),
    );
    expect(plan.nextJob?.job.metadata).toMatchObject({
      name: `c-${at("2026-01-01T01:00:00Z") / 60_000}`,
      annotations: {
        "batch.kubernetes.io/cronjob-scheduled-timestamp": "2026-01-01T06:30:00+05:30",
      },
    });
    expect(withActiveJob(plan.status, job("made"), plan.nextJob!.scheduledTime)).toMatchObject({
      lastScheduleTime: "2026-01-01T01:00:00Z",
      active: [{ name: "made", uid: "made" }],
    });
  });
});

test("a schedule without a time zone uses the machine's, from TZ or a file", () => {
  const before = process.env.TZ;
  const dir = mkdtempSync(join(tmpdir(), "cronjob-"));
  mkdirSync(join(dir, "zoneinfo/Asia"), { recursive: true });
  writeFileSync(join(dir, "zoneinfo/Asia/Kolkata"), "");
  symlinkSync("zoneinfo/Asia/Kolkata", join(dir, "localtime"));
  try {
    for (const zone of ["Asia/Kolkata", ":/usr/share/zoneinfo/Asia/Kolkata", `:${dir}/localtime`]) {
      process.env.TZ = zone;
      const plan = reconcileCronJob(
        cron({ timeZone: undefined, schedule: "30 6 * * *" }),
        [],
        at("2026-01-01T01:00:05Z"),
      );
      expect([zone, ...eventsOf(plan)]).toEqual([zone, "start 2026-01-01T01:00:00Z"]);
    }
  } finally {
    process.env.TZ = before ?? "UTC";
    rmSync(dir, { recursive: true });
  }
});

test("finished Jobs leave the active list, and the oldest beyond the history limits are deleted", () => {
  const done = [1, 2, 3, 4].map((n) => job(`ok-${n}`, "Complete", `2026-01-01T00:0${n}:00Z`));
  const failed = [
    job("bad-0", "Failed", ""),
    ...[1, 2].map((n) => job(`bad-${n}`, "Failed", `2026-01-01T00:0${n}:00Z`)),
  ];
  const status = { ...active("ok-4", "runs"), lastScheduleTime: "2026-01-01T00:00:00Z" };
  const plan = reconcileCronJob(
    cron({}, status),
    [...done, ...failed, job("runs"), job("manual")],
    at("2026-01-01T00:40:00Z"),
  );
  expect(eventsOf(plan)).toEqual([
    "SawCompletedJob",
    "UnexpectedJob",
    ...["ok-1", "bad-1", "bad-2"].map((name) => `delete ${name}`),
  ]);
  expect(plan.status.lastSuccessfulTime).toBe("2026-01-01T00:30:00Z");
  expect(plan.status.active?.map((a) => a.name)).toEqual(["runs"]);
});

test.each(["0 0 31 2 *", "often"])(
  "a change of the schedule to %p is synced at once",
  (schedule) => {
    expect(delayAfterUpdate(cron(), cron({ schedule }), at("2026-01-02T00:00:00Z"))).toBe(0);
  },
);

describe("the controller", () => {
  const running: CheckedManager[] = [];
  afterEach(async () => {
    for (const m of running.splice(0)) await m.stop();
  });
  const start = async (api: MemoryApi, clock: SimulatedClock) => {
    const manager = new CheckedManager({
      kubernetesVersion: DEFAULT_VERSION,
      transport: api,
      controllers: ["cronjob-controller"],
      clock,
      log: { info() {}, warn() {}, error() {} },
    });
    running.push(manager);
    await manager.start();
  };

  test("starts no Job for a time that passed before the schedule changed", async () => {
    const clock = new SimulatedClock(at("2026-01-01T00:00:00Z"));
    const api = new MemoryApi(clock);
    const crons = resource(api, cronJobs, "default");
    await crons.create({ metadata: { name: "c" }, spec: cron({ schedule: "0 9 * * *" }).spec });
    clock.advance(5_400_000);
    await start(api, clock);
    await api.idle();
    await crons.patch("c", "merge", { spec: { schedule: "0 * * * *" } });
    await api.idle();
    expect(api.all(jobs)).toEqual([]);
    clock.advance(1_801_000);
    await api.idle();
    expect((await crons.get("c")).status?.lastScheduleTime).toBe("2026-01-01T02:00:00Z");
  });

  test("reuses its Job after a crash between creating it and updating the status", async () => {
    const clock = new SimulatedClock(at("2026-01-01T00:00:00Z"));
    const api = new MemoryApi(clock);
    const crons = resource(api, cronJobs, "default");
    await crons.create({ metadata: { name: "c" }, spec: cron().spec });
    clock.advance(3_600_000);
    api.beforeWrite = (verb, target) => {
      if (verb === "update" && target.resource === "cronjobs")
        throw new Error("the connection is gone");
    };
    await start(api, clock);
    const listJobs = async () => (await resource(api, jobs, "default").list()).items;
    await until("a Job", async () => (await listJobs()).length === 1);
    await running.pop()!.kill();
    api.beforeWrite = undefined;
    await start(api, clock);
    await until(
      "its place in the status",
      async () => (await crons.get("c")).status?.active?.length === 1,
    );
    const [only, ...others] = await listJobs();
    expect(others).toEqual([]);
    expect((await crons.get("c")).status).toMatchObject({
      lastScheduleTime: "2026-01-01T01:00:00Z",
      active: [{ uid: only!.metadata.uid! }],
    });
  });
});
