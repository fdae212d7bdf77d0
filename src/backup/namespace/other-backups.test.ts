import { afterAll, expect, test } from "bun:test";
import { encodeArchive } from "../archive.ts";
import { openLocation } from "../location.ts";
import { headerOf } from "../read-state.ts";
import type { BackupHeader } from "../state.ts";
import { bytes, removeTemporaries, settings, stream, temporary } from "../testing.ts";
import { findBackupWith, NamespaceNotSaved } from "./other-backups.ts";

afterAll(removeTemporaries);

const header = (id: string, year: number, ...namespaces: string[]): BackupHeader => ({
  ...headerOf({ ...settings, id }, false),
  takenAt: `${year}`,
  namespaceUids: namespaces.map((name) => [name, "uid"]),
});

test("the newest backup with the namespace is suggested, of the preferred cluster", async () => {
  const { location } = openLocation(temporary(), undefined);
  const files = {
    "a.backup": header("own", 2030, "shop"),
    "b.backup.replaced-1": header("own", 2032, "default", "shop"),
    "c.backup": header("own", 2031, "shop"),
    "d.backup": header("own", 2033, "default"),
    "e.backup.partial": header("own", 2034, "shop"),
    "f.incomplete-1": header("source", 2035, "shop"),
    "g.backup": header("stranger", 2036, "shop", "secret"),
  };
  for (const [name, each] of Object.entries(files))
    await location.write(name, encodeArchive(stream(each)));
  await location.write("damaged.backup", stream(bytes("?")));
  expect([
    await findBackupWith(location, "shop", ["own", "source"]),
    await findBackupWith(location, "shop", ["source", "own"]),
    await findBackupWith(location, "secret", ["own", "source"]),
  ]).toEqual([
    location.displayPath("b.backup.replaced-1"),
    location.displayPath("f.incomplete-1"),
    undefined,
  ]);
});

test("a backup without the namespace says why, and which ones it has", () => {
  const fact = "the backup of the cluster own from 2030 has no namespace shop";
  expect(new NamespaceNotSaved(header("own", 2030, "a", "b"), "shop", false)).toMatchObject({
    fact,
    clusterId: "own",
    message: `${fact}: restore an earlier backup, or one of its namespaces: a, b`,
  });
  expect(new NamespaceNotSaved(header("own", 2030), "shop", true).message).toEndWith(
    "shop is already being deleted: restore an earlier backup",
  );
});
