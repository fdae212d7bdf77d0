// @reads src/ proto/
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { isTest } from "./layers.ts";

const root = join(import.meta.dirname, "../..");

/** The migrations, and the readers of etcd's WAL and snapshots, which keep their own versions. */
const MAY_KNOW_RELEASES =
  /^src\/(migrations|store\/(wal|snapshot))\/|^src\/store\/(member\/(open|orphaned-alarms)|state\/machine)\.ts$/;

/** These name versions of the CNI specification and of etcd. */
const OF_OTHER_PROJECTS = /[/-]cni[/.]|^src\/store\/(backup|wire)\//;

/** A version in quotes is a value, such as CRI's "0.1.0". */
const RELEASE =
  /(?<![\w."/:-])0\.[1-9]\d?\.\d+(?![\w/]|\.\d)|\bkubun 0\.\d|\b(?:before|up to|since) 0\.[1-9],|\b(?:earlier|older|previous) (?:releases?|(?:versions? of )?kubun)\b|@deprecated/i;

function mentionsIn(source: string): string | undefined {
  const unwrapped = source.replaceAll(/\n\s*(?:\/\/|\*) /g, " ");
  return RELEASE.exec(unwrapped)?.[0];
}

test.each([
  ["// 0.2.0 and earlier wrote this.", "0.2.0"],
  ["// kubun 0.1 listed it.", "kubun 0.1"],
  ["// A node of an earlier\n  // release lacks it.", "earlier release"],
  ['const cidr = "10.0.1.0/24"; // as 10.0.1.0', undefined],
])("%p names the release %p", (source, expected) => expect(mentionsIn(source)).toBe(expected));

test("only migrations know earlier releases: put the conversion in src/migrations/", () => {
  const files = ["src/**/*.{ts,tsx}", "proto/kubun/**/*.proto"]
    .flatMap((pattern) => [...new Bun.Glob(pattern).scanSync(root)])
    .filter((file) => !isTest(file) && !file.includes("/gen/") && !file.includes("/testdata/"))
    .filter((file) => !MAY_KNOW_RELEASES.test(file) && !OF_OTHER_PROJECTS.test(file));
  expect(files.length).toBeGreaterThan(1000);
  const mentions = files.flatMap((file) => {
    const mention = mentionsIn(readFileSync(join(root, file), "utf8"));
    return mention ? `${file}: ${mention}` : [];
  });
  expect(mentions).toEqual([]);
});
