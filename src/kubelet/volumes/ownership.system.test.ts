import { afterAll, expect, test } from "bun:test";
import {
  chmodSync,
  chownSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { lacks } from "../../testing/needs.ts";
import { writeAtomically } from "./atomic-writer.ts";
import { setVolumeOwnership } from "./ownership.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-ownership-"));
afterAll(() => rmSync(dir, { recursive: true }));

test.skipIf(lacks("root"))("a file's owner also owns its link (kubernetes#137332)", async () => {
  const volume = mkdtempSync(join(dir, "token-"));
  await writeAtomically(
    volume,
    new Map([["token", { data: Buffer.from("a"), mode: 0o600, uid: 7 }]]),
  );
  expect(lstatSync(join(volume, "token")).uid).toBe(7);
});

test.skipIf(lacks("root"))("fsGroup is applied recursively without following links", async () => {
  const volume = join(dir, "volume");
  mkdirSync(join(volume, "data"), { recursive: true });
  writeFileSync(join(volume, "data/file"), "", { mode: 0o600 });
  writeFileSync(join(dir, "outside"), "", { mode: 0o600 });
  symlinkSync("../outside", join(volume, "link"));
  const seen = (path: string) => {
    const { gid, mode } = lstatSync(join(dir, path));
    return `${gid} ${(mode & 0o7777).toString(8)}`;
  };
  await setVolumeOwnership(volume, { group: 3000, readOnly: false });
  expect(["volume", "volume/data", "volume/data/file", "outside"].map(seen)).toEqual([
    "3000 2775",
    "3000 2775",
    "3000 660",
    "0 600",
  ]);

  chownSync(join(volume, "data/file"), 0, 0);
  await setVolumeOwnership(volume, { group: 3000, readOnly: false, policy: "OnRootMismatch" });
  expect(seen("volume/data/file")).toBe("0 660");
  chmodSync(volume, 0o755);
  await setVolumeOwnership(volume, { group: 3000, readOnly: false, policy: "OnRootMismatch" });
  expect(seen("volume/data/file")).toBe("3000 660");
});

test.skipIf(lacks("root"))("files that fsGroup made readable are not written again", async () => {
  const volume = mkdtempSync(join(dir, "secret-"));
  const payload = new Map([["key", { data: Buffer.from("1"), mode: 0o400 }]]);
  const write = () => writeAtomically(volume, payload, { fsGroup: 3000 });
  expect([await write(), await write()]).toEqual([true, false]);
});
