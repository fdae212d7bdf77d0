import { expect, test } from "bun:test";
import { headerOf } from "./read-state.ts";
import { type BackupHeader, type BackupPart, entryOf } from "./state.ts";
import { abbreviateList, Summary } from "./summary.ts";
import { settings, storedObject, stream } from "./testing.ts";

/** Has a ConfigMap and a simulated volume besides the PersistentVolumes of these names. */
async function summaryOf(header: Partial<BackupHeader>, volumes: string[], ...rest: BackupPart[]) {
  const objects = [
    storedObject("configmaps/default/a", {}),
    storedObject("persistentvolumes/simulated", { path: "/simulated-volumes/simulated" }),
    ...volumes.map((name) => storedObject(`persistentvolumes/${name}`, {})),
  ];
  const parts: BackupPart[] = [
    { ...headerOf(settings, true), ...header },
    { type: "objects", revision: 1, objects },
    ...rest,
  ];
  const summary = new Summary();
  expect(await Array.fromAsync(summary.count(stream(...parts)))).toEqual(parts);
  return summary;
}

const directory = (path: string): BackupPart => entryOf(path, { kind: "directory" });
const volume = (name: string): BackupPart => ({ type: "volume", name });
const missing = (name: string, why: string): BackupPart => ({ type: "missing", name, why });

test("a complete backup counts the volumes and images of all machines, and has no notes", async () => {
  const volumes = { held: ["pvc-a", "static", "first:/data"], lost: [] };
  const summary = await summaryOf(
    { hasImages: true, localImages: ["a", "b"], volumes },
    ["pvc-a", "pvc-far", "static"],
    directory("node/volumes/pvc-a_shop_data"),
    directory("node/volumes/pvc-a_shop_data/tables"),
    entryOf("node/volumes/notes", { kind: "file", size: 0 }),
    directory("restored-volumes/pvc-far"),
    ...["pvc-a", "pvc-far", "first:/data"].map(volume),
    { type: "images", names: ["c"], references: ["c", "sha256:01"] },
  );
  expect(summary.describe()).toBe("5 objects, 3 images and 3 volumes");
  expect([summary.describeMissing(), summary.backupNotes(), summary.restoreNotes(false)]).toEqual([
    undefined,
    [],
    [],
  ]);
});

test("an incomplete backup names what it lacks, by reason, and does not count it", async () => {
  const summary = await summaryOf(
    { volumes: { held: ["a"], lost: ["lost"] } },
    ["a", "b", "lost"],
    directory("node/volumes/a"),
    missing("a", "down"),
    missing("b", "down"),
    { type: "missing images", names: ["x:1"], why: "silent" },
  );
  const lack =
    "3 volumes: lost (its directory is missing from this machine); a, b (down), and 1 image: x:1 (silent)";
  expect([summary.describe(), summary.describeMissing()]).toEqual([
    "5 objects and 0 volumes",
    lack,
  ]);
  expect(summary.backupNotes()).toEqual([]);
  expect(summary.restoreNotes(false)).toEqual([
    `warning: the backup is incomplete. It lacks ${lack}.`,
  ]);
});

test("volumes that were left out are told apart from those outside the data directory", async () => {
  const summary = await summaryOf(
    { hasVolumes: false, hasImages: false, localImages: ["a"] },
    ["pvc-a", "nfs"],
    directory("node/volumes/pvc-a"),
    directory("node/volumes/stray"),
  );
  const outside = expect.stringMatching(/^The data of 1 volume is not in the backup.*: nfs\.$/);
  expect(summary.describe()).toBe("4 objects");
  expect(summary.backupNotes()).toEqual(["The data of 1 volume was left out.", outside]);
  expect([summary.restoreNotes(false), summary.restoreNotes(true)]).toEqual([
    [expect.stringMatching(/their pods wait.*: pvc-a\.$/), outside],
    [expect.stringMatching(/they are empty: pvc-a\.$/), outside],
  ]);
});

test("a directory of no PersistentVolume is named, and not counted", async () => {
  const summary = await summaryOf({}, [], directory("node/volumes/old"), volume("old"));
  expect(summary.describe()).toBe("2 objects and 0 volumes");
  expect(summary.backupNotes()).toEqual([expect.stringMatching(/belong to no volume: old\.$/)]);
});

test("a list is cut after three names", () =>
  expect(["abc", "abcd"].map((names) => abbreviateList([...names]))).toEqual([
    "a, b, c",
    "a, b, c, …",
  ]));
