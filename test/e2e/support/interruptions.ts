// Runs a command twice at once, and then kills it and repeats it. Both must end as one run does.
import { expect } from "bun:test";
import { shellQuote } from "../../../src/platform/shell-word.ts";
import type { Result } from "./cluster.ts";

/** Runs a shell script, in which `kubun` is the program under test. */
export type Shell = (script: string) => Promise<Result>;

export interface Scenario {
  /** The command's name in the command table. */
  command: string;
  title?: string;
  /** Brings the machine into the state in which `line` has work to do. */
  prepare?: string;
  line: string;
  /** Succeeds once the work is done. */
  check: string;
  /** A condition at which the command is killed. By default, that is at a random moment. */
  killWhen?: string;
  /** Must succeed between the kill and the repeat. */
  afterKill?: string;
  /** How the command says that another one is doing its work, or has done it. */
  refusal?: RegExp;
  /** Whether a repeat may be refused too, because the killed command had done all its work. */
  mayBeDone?: boolean;
}

/** A system call's error, or an exception that no user was meant to read. */
export const RAW_ERROR =
  /\bE(NOENT|EXIST|NOTEMPTY|BUSY|PIPE)\b|TypeError|is not an object|\n\s+at /;

/** What a killed command leaves, and the next has to collect. */
const LEFTOVERS = "find $TMPDIR . -maxdepth 1 -name 'kubun-*-*' -o -name '*.partial'";

async function succeed(shell: Shell, script: string, after = ""): Promise<string> {
  const { code, stdout, stderr } = await shell(script);
  expect(code, `${script}\n${stdout}${stderr}\nafter: ${after}`).toBe(0);
  return stdout;
}

function expectClearResult({ code, stdout, stderr }: Result, refusal: RegExp | undefined): void {
  expect(stdout + stderr).not.toMatch(RAW_ERROR);
  if (!refusal?.test(stderr)) expect(code, stdout + stderr).toBe(0);
}

/** Kills the command's process group, as a cancelled job does. */
function killScript({ line, killWhen }: Scenario, seconds: number): string {
  const wait = killWhen
    ? `until ${killWhen}; do kill -0 $command; sleep 0.002; done`
    : `sleep ${seconds.toFixed(3)}`;
  return `setsid sh -c ${shellQuote(line)} >killed.log 2>&1 & command=$!
    ${wait}
    kill -9 -$command $command 2>/dev/null || true; wait $command || true; cat killed.log`;
}

/** @param moment when a command without `killWhen` is killed, as a share of its duration */
export async function playScenario(
  shell: Shell,
  scenario: Scenario,
  moment: number,
): Promise<void> {
  const { prepare = "", line, check, afterKill = "", refusal, mayBeDone } = scenario;
  await succeed(shell, prepare);
  const began = performance.now();
  const durations: number[] = [];
  const results = await Promise.all(
    [line, line].map((each) =>
      shell(each).finally(() => durations.push(performance.now() - began)),
    ),
  );
  const both = JSON.stringify(results);
  for (const result of results) expectClearResult(result, refusal);
  expect(
    results.map(({ code }) => code),
    both,
  ).toContain(0);
  await succeed(shell, check, both);

  await succeed(shell, prepare, both);
  const killed = await succeed(
    shell,
    killScript(scenario, (moment * Math.max(...durations)) / 1000),
  );
  await succeed(shell, afterKill, killed);
  const repeated = await shell(line);
  expectClearResult(repeated, mayBeDone ? refusal : undefined);
  const history = `${killed}\nrepeated: ${repeated.stdout}${repeated.stderr}`;
  await succeed(shell, check, history);
  expect(await succeed(shell, LEFTOVERS), history).toBe("");
}

/**
 * A script that runs a command until its first such system call on a path, and then signals it. It
 * ends once the signal has arrived. The PID is in signaled.pid, and the output in signaled.log.
 */
export function signalAt(signal: "KILL" | "STOP", line: string, call: string, path = ""): string {
  const filter = `-e trace=${call} -e inject=${call}:signal=${signal}:when=1 ${path && `-P ${path}`}`;
  return `: >trace
    strace -o trace ${filter} sh -c 'echo $$ >signaled.pid; exec ${line}' >signaled.log 2>&1 &
    until grep -qE '(stopped|killed) by SIG|exited with' trace; do sleep 0.01; done
    grep -q 'by SIG${signal}' trace || { cat signaled.log; false; }`;
}
