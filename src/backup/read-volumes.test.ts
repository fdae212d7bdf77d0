// Which volumes are copied together, and what a failure costs. Finding and pausing real
// containers needs root, so both are replaced.
//
// @needs linux
import { afterEach, expect, mock, spyOn, test } from "bun:test";
import { readFileSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { DataDir } from "../cluster/model/data-dir.ts";
import { Pauser } from "./pause.ts";
import { findSources, readVolumes, type VolumePart } from "./read-volumes.ts";
import { isFilePart } from "./state.ts";
import { removeTemporaries, settings, temporary, tree, write } from "./testing.ts";
import { type Writer, WriterSearch } from "./volume-writers.ts";
import { TreeWriter } from "./write-tree.ts";

afterEach(() => {
  mock.restore();
  removeTemporaries();
});

/** A node with the volumes a, b and c, each of which has a file with its name. */
class Machine {
  readonly dir = new DataDir(temporary());
  readonly copy = temporary();
  /** The pods that were paused, for each pause. */
  readonly pauses: string[] = [];
  /** The running pods. Each is named after the volumes that it writes to. */
  pods: string[] = [];
  /** Runs at the start of each pause. Returns whether something writes during it. */
  onPause = (): boolean => false;

  constructor() {
    for (const name of "abc") write(this.dir.file(`node/volumes/${name}/file`), name);
    spyOn(WriterSearch.prototype, "writers").mockImplementation(() =>
      this.pods.map((podUid) => {
        const volumes = Array.from(podUid, (name) => `node/volumes/${name}`);
        return { podUid, volumes } as Writer;
      }),
    );
    spyOn(Pauser.prototype, "whilePaused").mockImplementation(async (_, writers, __, work) => {
      this.pauses.push(writers.map(({ podUid }) => podUid).join());
      work({ time: this.onPause() ? 0 : Number.POSITIVE_INFINITY, checkDeadline() {} });
    });
  }

  /** Copies the volumes. Returns the name of each saved one, and the reason for each missing one. */
  async read(onPart?: (part: VolumePart) => void): Promise<string[]> {
    const cluster = { ...settings, runDir: temporary(), pid: process.pid };
    await using held = new AsyncDisposableStack();
    const survey = { hostPaths: new Map(), volumeNameOf: String };
    const sources = await findSources(this.dir, cluster, survey, held);
    using writer = new TreeWriter(this.copy);
    const results: string[] = [];
    for await (const part of readVolumes(this.dir, cluster, sources)) {
      if (isFilePart(part)) writer.add(part);
      else results.push(part.type === "missing" ? `${part.name}: ${part.why}` : part.name);
      onPart?.(part);
    }
    await writer.finish();
    return results;
  }

  get copiedContents(): string[] {
    const files = tree(this.copy).filter((path) => basename(path) === "file");
    return files.map((path) => readFileSync(join(this.copy, path), "utf8"));
  }
}

test("all volumes of a pod are copied in one pause, as they are then", async () => {
  const machine = new Machine();
  machine.pods = ["ac", "b"];
  write(machine.dir.file("restored-volumes/w/file"), "w");
  machine.onPause = () => {
    write(machine.dir.file("node/volumes/c/file"), `pause ${machine.pauses.length}`);
    return false;
  };
  expect(await machine.read()).toEqual(["a", "c", "b", "w"]);
  expect(machine.pauses).toEqual(["ac", "b"]);
  expect(machine.copiedContents).toEqual(["a", "b", "pause 1", "w"]);
});

test("a pod that starts during the first pass is paused too", async () => {
  const machine = new Machine();
  await machine.read(() => {
    machine.pods = ["ab"];
  });
  expect([machine.pauses, machine.copiedContents]).toEqual([
    ["ab", ""],
    ["a", "b", "c"],
  ]);
});

test("a volume is missing if its pod has started since its other volume was copied", async () => {
  const machine = new Machine();
  const results = await machine.read(({ type }) => {
    if (type === "volume") machine.pods = ["ab"];
  });
  expect(results).toEqual(["a", "b: its pod has started since a was copied", "c"]);
});

test("a write during the pause leads to another attempt", async () => {
  const machine = new Machine();
  machine.onPause = () => machine.pauses.length <= 3;
  expect(await machine.read()).toEqual(["a", "b", "c"]);
});

test("a process that keeps writing costs the volumes of that pod, and no others", async () => {
  const machine = new Machine();
  machine.pods = ["ab"];
  machine.onPause = () => machine.pauses.at(-1) === "ab";
  const why =
    "no consistent copy is possible, because a process outside its pods keeps writing to node/volumes/a/file";
  expect(await machine.read()).toEqual([`a: ${why}`, `b: ${why}`, "c"]);
  expect(machine.copiedContents).toEqual(["c"]);
});

test("a pause that fails is not repeated", async () => {
  const machine = new Machine();
  machine.onPause = () => {
    if (machine.pauses.length === 1) throw new Error("too slow");
    return false;
  };
  expect(await machine.read()).toEqual(["a: too slow", "b", "c"]);
});

test("in a stopped cluster, nothing is paused, and an unreadable volume is taken back", async () => {
  const machine = new Machine();
  const sources = await findSources(
    machine.dir,
    settings,
    { hostPaths: new Map(), volumeNameOf: String },
    new AsyncDisposableStack(),
  );
  const errors = [new Error("bad disk")];
  const reflink = (): boolean => {
    if (errors.length > 0) throw errors.pop();
    return false;
  };
  const parts = await Array.fromAsync(readVolumes(machine.dir, settings, sources, { reflink }));
  expect(parts.filter(({ type }) => type !== "entry" && type !== "data")).toMatchObject([
    { type: "discard", path: "node/volumes/a" },
    { type: "missing", name: "a", why: "bad disk" },
    { type: "volume", name: "b" },
    { type: "volume", name: "c" },
  ]);
  expect(machine.pauses).toEqual([]);
});

test("a volume that is deleted while it is read is neither saved nor missing", async () => {
  const machine = new Machine();
  const results = await machine.read(({ type }) => {
    if (type === "entry")
      rmSync(machine.dir.file("node/volumes/a"), { recursive: true, force: true });
  });
  expect([results, machine.copiedContents]).toEqual([
    ["b", "c"],
    ["b", "c"],
  ]);
});
