// Names the code of the longest turns, and of the most time, in a file of KUBUN_PROFILE.
import { createReadStream, existsSync } from "node:fs";
import type { Profiler, Runtime } from "node:inspector";
import { basename } from "node:path";
import { createInterface } from "node:readline";
import type { ProfileWindow, Turn } from "../../src/platform/runtime/turn-profile.ts";

const LISTED_TURNS = 5;
const LISTED_STACKS = 3;
const LISTED_FUNCTIONS = 12;
const STACK_DEPTH = 8;

/** The names of functions, from the innermost. */
type Stack = readonly string[];

interface Sample {
  /** Milliseconds since the start of the profile. */
  at: number;
  stack: Stack;
}

/** Many functions share a name such as `#run`. Only the native build knows their source files. */
function nameOf({ functionName, url }: Runtime.CallFrame): string {
  if (functionName === "" || functionName === "(anonymous)") return "";
  return url.endsWith(".ts") ? `${functionName} (${basename(url)})` : functionName;
}

function samplesOf({ nodes, samples = [], timeDeltas = [] }: Profiler.Profile): Sample[] {
  const stacks = new Map<number, Stack>([[nodes[0]!.id, []]]);
  const names = new Map(nodes.map(({ id, callFrame }) => [id, nameOf(callFrame)]));
  // A node comes before its children.
  for (const { id, children = [] } of nodes)
    for (const child of children) {
      const name = names.get(child)!;
      const callers = stacks.get(id)!;
      stacks.set(child, name === "" ? callers : [name, ...callers]);
    }
  let at = 0;
  return samples.map((id, i) => {
    at += timeDeltas[i]! / 1000;
    return { at, stack: stacks.get(id)! };
  });
}

class Tally {
  readonly #counts = new Map<string, number>();

  add(name: string): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
  }

  /** The most frequent names, each with its share of `total`. */
  top(count: number, total: number): string[] {
    return [...this.#counts]
      .sort((a, b) => b[1] - a[1])
      .slice(0, count)
      .map(([name, samples]) => `${((100 * samples) / total).toFixed(1)}% ${name}`);
  }
}

/** Follows the callees with the most samples, and cuts the stack where they are under a fifth. */
function commonStack(stacks: readonly Stack[], total: number): { stack: Stack; count: number } {
  const stack: string[] = [];
  let matching = stacks;
  for (;;) {
    const byCallee = Map.groupBy(matching, (names) => names.at(-1 - stack.length));
    byCallee.delete(undefined);
    const [largest] = [...byCallee].sort((a, b) => b[1].length - a[1].length);
    if (!largest || (stack.length > 0 && largest[1].length < total / 5))
      return { stack, count: matching.length };
    stack.unshift(largest[0]!);
    matching = largest[1];
  }
}

function describeTurn(turn: Turn, samples: readonly Sample[]): string[] {
  const end = turn.start + turn.duration;
  let stacks = samples.filter(({ at }) => at >= turn.start && at <= end).map((s) => s.stack);
  const total = stacks.length;
  const lines = [`  ${Math.round(turn.duration)} ms, of which ${Math.round(turn.cpu)} on the CPU`];
  if (total === 0) lines.push("    outside JavaScript");
  while (lines.length <= LISTED_STACKS) {
    const { stack, count } = commonStack(stacks, total);
    if (stack.length === 0) break;
    const share = Math.round((100 * count) / total);
    lines.push(`    ${share}% ${stack.slice(0, STACK_DEPTH).join(" < ")}`);
    stacks = stacks.filter((names) => stack.some((name, i) => names.at(i - stack.length) !== name));
  }
  return lines;
}

export interface Phase {
  name: string;
  /** Milliseconds since the epoch. It lasts until the next begins. */
  start: number;
}

class PhaseProfile {
  readonly #own = new Tally();
  #samples = 0;
  #turns: { turn: Turn; lines: string[] }[] = [];

  addSample({ stack }: Sample): void {
    this.#samples++;
    this.#own.add(stack.slice(0, 2).join(" < ") || "(anonymous)");
  }

  /** Keeps the longest turns, and those with the most CPU time, which a busy machine hides. */
  addTurn(turn: Turn, samples: readonly Sample[]): void {
    const all = [...this.#turns, { turn, lines: describeTurn(turn, samples) }];
    const top = (by: keyof Turn) =>
      all.toSorted((a, b) => b.turn[by] - a.turn[by]).slice(0, LISTED_TURNS);
    this.#turns = [...new Set([...top("duration"), ...top("cpu")])];
  }

  lines(name: string): string[] {
    if (this.#samples === 0 && this.#turns.length === 0) return [];
    return [
      `${name}: longest turns${this.#turns.length === 0 ? ": none" : ""}`,
      ...this.#turns.flatMap(({ lines }) => lines),
      `${name}: busiest functions`,
      ...this.#own.top(LISTED_FUNCTIONS, this.#samples).map((line) => `  ${line}`),
    ];
  }
}

/**
 * Returns a report for each phase. It is empty for a program that writes no profile.
 * @param pids the processes that count
 */
export async function describeTurns(
  file: string,
  pids: ReadonlySet<number>,
  phases: readonly Phase[],
): Promise<string> {
  if (!existsSync(file)) return "";
  const profiles = phases.map(() => new PhaseProfile());
  const profileAt = (time: number): PhaseProfile | undefined =>
    profiles[phases.findLastIndex(({ start }) => start <= time)];
  for await (const line of createInterface({ input: createReadStream(file) })) {
    let window: ProfileWindow;
    try {
      window = JSON.parse(line);
    } catch {
      // SIGKILL has cut the line.
      continue;
    }
    if (!pids.has(window.pid)) continue;
    const samples = samplesOf(window.profile);
    for (const sample of samples) profileAt(window.time + sample.at)?.addSample(sample);
    for (const turn of window.turns) profileAt(window.time + turn.start)?.addTurn(turn, samples);
  }
  return phases.flatMap(({ name }, i) => profiles[i]!.lines(name)).join("\n");
}
