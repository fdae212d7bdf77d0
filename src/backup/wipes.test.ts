import { afterEach, expect, test } from "bun:test";
import { DataDir } from "../cluster/model/data-dir.ts";
import { contentsOf } from "./contents.ts";
import { headerOf } from "./read-state.ts";
import { hasSameParts, type Stored, selectObsolete } from "./retention.ts";
import { type BackupPart, isIndexPart } from "./state.ts";
import { removeTemporaries, settings, stream, temporary } from "./testing.ts";
import { markingWipes } from "./wipes.ts";

afterEach(removeTemporaries);

test.each([
  [[3000, 0, 500, 3000, 9000], "4 0"],
  [[3000, 20, 500], "2 0"],
  [[3000, 20, -1, -1], "3 1 0"],
  [[0, 3000, 1000, 500], "3"],
])("of a volume with the sizes %j, the backups %s stay", async (sizes, expected) => {
  const dir = new DataDir(temporary());
  const usual = headerOf(settings, true);
  let kept: Stored[] = [];
  for (const [i, size] of sizes.entries()) {
    // A negative size stands for the deletion of the volume.
    const header = { ...usual, volumes: { held: size < 0 ? [] : ["v"], absent: [], lost: [] } };
    const saved = header.volumes.held.map((name) => ({ type: "volume" as const, name, size }));
    const read = stream<BackupPart>(header, ...saved);
    const index = (await Array.fromAsync(markingWipes(read, dir))).filter(isIndexPart);
    const newest = { ...contentsOf({ header, index }), name: `${i}` };
    const { obsolete } = selectObsolete(newest, kept, 1, hasSameParts);
    kept = [newest, ...kept.filter(({ name }) => !obsolete.includes(name))];
  }
  expect(kept.map(({ name }) => name).join(" ")).toBe(expected);
});
