import { expect, test } from "bun:test";
import { kindNamed } from "../../api/kinds/mod.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { Slices } from "../../platform/time/slices.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import type { Resource } from "../registry/registry.ts";
import { Watcher } from "../registry/watch.ts";
import { Entry } from "../storage/entry.ts";
import { EventEncoder, jsonEncoder, type ResponseFormat } from "./encode.ts";
import { FanOut } from "./watch-sender.ts";

const form = {
  negotiated: { format: "json" },
  encoder: jsonEncoder,
  version: DEFAULT_VERSION,
} as ResponseFormat;

/** Watches whose writes take 0.1 ms each. */
class Fixture {
  time = 0;
  /** What the next write returns. */
  backpressure: Promise<void> | undefined;
  readonly watches: { watcher: Watcher; chunks: Uint8Array[]; done: Promise<void> }[];

  constructor(count: number, isByteStream = true) {
    const clock = { elapsed: () => this.time };
    const fanOut = new FanOut(() => new Slices({ minimum: 5, clock }));
    const connections = [{}, {}, {}];
    this.watches = Array.from({ length: count }, (_, i) => {
      const watcher = new Watcher({} as Resource);
      const chunks: Uint8Array[] = [];
      const done = fanOut.send(watcher, new EventEncoder(kindNamed("v1/ConfigMap"), form), {
        connection: connections[i % 3],
        isByteStream,
        signal: new AbortController().signal,
        flush() {},
        onShutdown: () => () => {},
        write: (chunk) => {
          this.time += 0.1;
          chunks.push(chunk as Uint8Array);
          return this.backpressure;
        },
      });
      return { watcher, chunks, done };
    });
  }

  change(name: string, text = ""): void {
    const object = { kind: "ConfigMap", apiVersion: "v1", metadata: { name }, data: { text } };
    const item = { type: "ADDED", entry: new Entry(name, 1, object) } as const;
    for (const { watcher } of this.watches) watcher.push(item);
  }

  /** Ends the watches, and returns the names that each has received. */
  async finish(): Promise<string[]> {
    for (const { watcher } of this.watches) watcher.close();
    await Promise.all(this.watches.map(({ done }) => done));
    return this.watches.map(({ chunks }) =>
      Buffer.concat(chunks)
        .toString()
        .trimEnd()
        .split("\n")
        .map((line) => JSON.parse(line).object.metadata.name)
        .join(),
    );
  }
}

test("changes for many watchers are sent in slices, in order, and from shared frames", async () => {
  const fixture = new Fixture(1000);
  await nextTurn();
  for (const name of ["a", "b", "c", "d", "e"]) {
    fixture.change(name);
    const before = fixture.time;
    await nextTurn();
    expect(fixture.time - before).toBeWithin(4, 6);
  }
  expect(new Set(await fixture.finish())).toEqual(new Set(["a,b,c,d,e"]));
  expect(new Set(fixture.watches.flatMap(({ chunks }) => chunks)).size).toBe(5);
});

test("a watch under backpressure waits in the middle of a large event, and then goes on", async () => {
  const fixture = new Fixture(1);
  const drained = Promise.withResolvers<void>();
  fixture.backpressure = drained.promise;
  fixture.change("large", "x".repeat(300_000));
  fixture.change("small");
  for (let turn = 0; turn < 3; turn++) await nextTurn();
  expect(fixture.watches[0]!.chunks).toHaveLength(1);
  fixture.backpressure = undefined;
  drained.resolve();
  expect(await fixture.finish()).toEqual(["large,small"]);
});

test("a sink of messages gets large events whole and shared, and a long backlog joined", async () => {
  const fixture = new Fixture(2, false);
  fixture.change("large", "x".repeat(300_000));
  const [first, second] = fixture.watches;
  while (second!.chunks.length === 0) await nextTurn();
  expect(second!.chunks[0]).toBe(first!.chunks[0]!);
  const names = Array.from({ length: 100 }, (_, i) => `small-${i}`);
  for (const name of names) fixture.change(name);
  expect(new Set(await fixture.finish())).toEqual(new Set([`large,${names}`]));
  expect(first!.chunks).toHaveLength(2);
});
