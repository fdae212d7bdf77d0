import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { encodeArchive } from "./archive.ts";
import { openLocation, pruneBackups } from "./location.ts";
import type { BackupPart } from "./state.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-location-"));
afterAll(() => rmSync(dir, { recursive: true }));

const cluster = { id: "0000000a" };
const nameOf = (day: number): string => `dev-${cluster.id}-2030010${day}T000000Z.backup`;

async function* headerOnly(hasVolumes: boolean): AsyncGenerator<BackupPart> {
  yield { type: "header", cluster, hasVolumes } as BackupPart;
}

test("--keep counts backups with and without volumes apart, and a damaged one with either", async () => {
  const { location } = openLocation(dir, undefined);
  async function backUp(day: number, hasVolumes: boolean): Promise<string[]> {
    const name = nameOf(day);
    await location.write(name, encodeArchive(headerOnly(hasVolumes)));
    await pruneBackups(location, cluster, { name, hasVolumes }, 2);
    return (await location.list()).sort();
  }
  writeFileSync(join(dir, nameOf(1)), "damaged");
  await backUp(2, true);
  await backUp(3, false);
  await backUp(4, false);
  expect(await backUp(5, false)).toEqual([2, 4, 5].map(nameOf));
  await backUp(6, true);
  expect(await backUp(7, true)).toEqual([4, 5, 6, 7].map(nameOf));
});
