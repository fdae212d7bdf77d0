// The cases that every outside dependency goes through.
import { spyOn } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "../../src/testing/until.ts";
import type { State } from "./link.ts";

/** A test's temporary directory and resources. */
export class Fixture extends AsyncDisposableStack {
  readonly dir: string = mkdtempSync(join(tmpdir(), "kubun-dependency-"));

  constructor() {
    super();
    this.defer(() => rmSync(this.dir, { recursive: true, force: true }));
  }

  /** Writes a file, and returns its path. */
  file(name: string, content: string | object): string {
    writeFileSync(
      join(this.dir, name),
      typeof content === "string" ? content : JSON.stringify(content),
    );
    return join(this.dir, name);
  }
}

/** A dependency, initially down, and the component that uses it. */
export interface Dependency {
  set(state: State): Promise<void>;
  /**
   * Replaces its keys or credentials, and does what the operator would then do, short of a restart.
   */
  rotate(): Promise<unknown>;
  /** Uses it, and describes the result. Throws for a result that is never right. */
  probe(): Promise<string>;
}

type Result = string | RegExp;

export interface Row {
  start(fixture: Fixture): Promise<Dependency>;
  works: Result;
  down: Result;
  /** Defaults to `down`. */
  absent?: Result;
  hanging?: Result;
  /** Defaults to `works`. */
  rotated?: Result;
  /** The timeouts, in milliseconds, that must end a hang. The test shortens them. */
  timeouts?: readonly number[];
}

function shorten(timeouts: readonly number[] = []): Disposable {
  const spies = new DisposableStack();
  if (timeouts.length === 0) return spies;
  const short = (ms: number): number => (timeouts.includes(ms) ? 200 : ms);
  const [timer, signal] = [setTimeout, AbortSignal.timeout];
  const shortTimer = (run: () => void, ms: number, ...args: []): unknown =>
    timer(run, short(ms), ...args);
  spies.use(spyOn(globalThis, "setTimeout").mockImplementation(shortTimer as typeof setTimeout));
  spies.use(
    spyOn(AbortSignal, "timeout").mockImplementation((ms) => signal.call(AbortSignal, short(ms))),
  );
  return spies;
}

/** Waits for a result. Upstream takes up to two minutes to notice a change. */
export async function settles(
  name: string,
  probe: () => Promise<string>,
  expected: Result,
): Promise<void> {
  let result = "";
  const isExpected = async (): Promise<boolean> => {
    result = await probe();
    return typeof expected === "string" ? result === expected : expected.test(result);
  };
  await until(`${name}: ${expected}`, isExpected, { productDelay: 120_000, details: () => result });
}

export async function runCases({
  start,
  works,
  down,
  absent = down,
  hanging = down,
  rotated = works,
  timeouts,
}: Row): Promise<void> {
  await using fixture = new Fixture();
  const { set, rotate, probe } = await start(fixture);
  const cases: [name: string, state: State, expected: Result][] = [
    ["absent at the start", "down", absent],
    ["arrived late", "up", works],
    ["down later", "down", down],
    ["back again", "up", works],
    ["hanging", "hanging", hanging],
    ["back after hanging", "up", works],
  ];
  for (const [name, state, expected] of cases) {
    await set(state);
    using _ = shorten(state === "hanging" ? timeouts : []);
    await settles(name, probe, expected);
  }
  await rotate();
  await settles("with new keys", probe, rotated);
}

/** "ok", or the message of the error. */
export const outcome = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => "ok",
    (error: Error) => error.message,
  );
