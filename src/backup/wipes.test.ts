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
  [[0, 3000, 1000, 500], "3"],
])("of a volume with the sizes %j, the backups %s stay", async (sizes, expected) => {
  const dir = new DataDir(temporary());
  const header = { ...headerOf(settings, true), volumes: { held: ["v"], absent: [], lost: [] } };
  let kept: Stored[] = [];
  for (const [i, size] of sizes.entries()) {
    const read = stream<BackupPart>(header, { type: "volume", name: "v", size, mark: "same" });
    const index = (await Array.fromAsync(markingWipes(read, dir))).filter(isIndexPart);
    const newest = { ...contentsOf({ header, index }), name: `${i}` };
    const { obsolete } = selectObsolete(newest, kept, 1, hasSameParts);
    kept = [newest, ...kept.filter(({ name }) => !obsolete.includes(name))];
  }
  expect(kept.map(({ name }) => name).join(" ")).toBe(expected);
});
