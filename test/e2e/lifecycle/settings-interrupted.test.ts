// Changes flags and files, validly and not, while a client writes Secrets, and signals the command or
// the cluster at random moments. Afterwards the cluster runs wholly with the old settings or the
// new, every Secret is readable, and the command has told the truth.
//
// @long
// @reads src/cluster/change/ src/cluster/lifecycle/ src/cluster/spec/ src/cluster/main-process.ts
// @reads src/cluster/start.ts src/kind/settings.ts
import { expect, test } from "bun:test";
import { setTimeout as delay } from "node:timers/promises";
import { changingProcessOf } from "../../../src/cluster/model/change.ts";
import { findProcesses } from "../../../src/cluster/processes/find.ts";
import { signalProcess } from "../../../src/platform/process.ts";
import { seed, seeded } from "../../../src/testing/seed.ts";
import { eventually, until } from "../../../src/testing/until.ts";
import {
  ChangedCluster,
  type Mistake,
  mistakes,
  writeSettings,
} from "../support/changed-cluster.ts";

const STEPS = Number(process.env.KUBUN_CASES ?? 16);

interface Step {
  number: number;
  mistake: Mistake | undefined;
  victim: "nothing" | "command" | "cluster" | "both";
  signal: NodeJS.Signals;
  /** The moment of the signal, as a share of the time that an undisturbed change takes. */
  at: number;
}

function generate(random: () => number, number: number): Step {
  const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)]!;
  const mistake = random() < 0.6 ? pick(mistakes) : undefined;
  return {
    number,
    mistake,
    victim: pick(["nothing", "command", "command", "cluster", "cluster", "both"]),
    signal: pick(["SIGKILL", "SIGKILL", "SIGTERM", "SIGINT", "SIGHUP"]),
    at: random() * (mistake ? 1.6 : 1),
  };
}

const mainProcesses = ({ cluster }: ChangedCluster) =>
  findProcesses((args) =>
    args[1] === "up" &&
    args.includes("--detached-child") &&
    args.includes(`--data-dir=${cluster.dataDir}`)
      ? {}
      : undefined,
  ).map(({ process }) => process);

/** Returns the exit code and the output of the command. */
async function runStep(
  changed: ChangedCluster,
  step: Step,
  duration: number,
): Promise<{ code: number; output: string }> {
  const { dir, dataDir, program } = changed.cluster;
  const { number, mistake, victim, signal, at } = step;
  const argv = [
    ...program,
    "up",
    "--detach",
    `--data-dir=${dataDir}`,
    ...writeSettings(dir, number, mistake),
  ];
  const command = Bun.spawn(argv, { stdout: "pipe", stderr: "pipe", detached: true });
  await Promise.race([delay(at * duration), command.exited]);
  // The whole group, as a terminal or a cancelled job does.
  if ((victim === "command" || victim === "both") && command.exitCode === null)
    process.kill(-command.pid, signal);
  const hitsCluster = victim === "cluster" || victim === "both";
  // If the command never began, an orderly stop and a start would rightly read the edited files.
  const clusterSignal = victim === "both" ? "SIGKILL" : signal;
  if (hitsCluster) for (const each of mainProcesses(changed)) signalProcess(each, clusterSignal);
  const texts = await Promise.all(
    [command.stdout, command.stderr].map((each) => new Response(each).text()),
  );
  const output = texts.join("");
  if (hitsCluster) {
    const again = await changed.kubun("up", "--detach");
    expect(again.code, output + again.stdout + again.stderr).toBe(0);
  }
  await until(
    "the change to end",
    () => mainProcesses(changed).length === 1 && !changingProcessOf(changed.cluster.state),
  );
  return { code: await command.exited, output };
}

function keepWriting(changed: ChangedCluster): AsyncDisposable {
  let isStopped = false;
  const writing = (async () => {
    // The API server is often down.
    while (!isStopped) await Promise.allSettled([changed.writeSecret(), delay(100)]);
  })();
  return {
    async [Symbol.asyncDispose]() {
      isStopped = true;
      await writing;
    },
  };
}

for (const [index, flags] of [[], ["--isolate-nodes"]].entries())
  test(
    `a change of settings is one transaction (${[...flags, `seed ${seed}`].join(", ")})`,
    async () => {
      const random = seeded(2 * seed + index);
      await using changed = await ChangedCluster.up(flags);
      await using _ = keepWriting(changed);
      const began = performance.now();
      expect(await changed.kubun("up", ...writeSettings(changed.cluster.dir, 1))).toMatchObject({
        code: 0,
      });
      const duration = performance.now() - began;
      let current = 1;
      for (let number = 2; number < STEPS + 2; number++) {
        const step = generate(random, number);
        console.log(JSON.stringify(step));
        const { code, output } = await runStep(changed, step, duration);
        console.log(output);
        const before = current;
        await eventually(async () => {
          current = await changed.settingsInForce();
        });
        await changed.expectAllSecrets();
        expect(step.mistake ? [before] : [before, number]).toContain(current);
        if (code === 0) expect(current).toBe(number);
        if (/earlier settings|was not changed/.test(output)) expect(current).toBe(before);
        if (step.victim === "nothing") expect(code === 0).toBe(step.mistake === undefined);
      }
    },
    STEPS * 120_000,
  );
