import { expect, test } from "bun:test";
import { abandonedPartials, backupName, newestFirst } from "./names.ts";

test("--keep keeps the last backups, whatever the clock said when they were taken", () => {
  const cluster = { name: "dev", id: "0000000a" };
  const taken: string[] = [];
  let kept: string[] = [];
  for (const year of [2030, 2031, 2098, 2099, 2032, 1970, 1971, 1970, 2033, 2034]) {
    const name = backupName(cluster, new Date(Date.UTC(year, 0)), kept);
    taken.push(name);
    kept.push(name);
    const last = newestFirst(kept.toSorted(), cluster.id).slice(0, 3);
    kept = last.map((each) => each.name).reverse();
    expect(kept).toEqual(taken.slice(-3));
  }
  expect(taken[1]).toBe("dev-0000000a-20310101T000000Z.backup");
  expect(taken[4]).toBe("dev-0000000a-20320101T000000Z.1.backup");
});

test("retention sees only this cluster's backups, and its leftovers", () => {
  const name = (id: string, day: number) => `dev-${id}-2030010${day}T000000Z.backup`;
  const names = [3, 1, 4, 2].map((day) => name("0000000a", day));
  const others = [name("0000000b", 1), "notes.backup", `${names[1]}.0123abcd.partial`];
  const all = [...names, ...others];
  expect(newestFirst(all, "0000000a").map((each) => each.name)).toEqual(names.toSorted().reverse());
  expect(abandonedPartials(all, { id: "0000000a" }, name("0000000a", 4))).toEqual([others[2]!]);
});

test("the partial file of a backup that may still be running is kept", () => {
  const name = (day: number) => `dev-0000000a-2030010${day}T000000Z.backup`;
  const partial = [name(2), name(3), "notes"].map((each) => `${each}.0123abcd.partial`);
  expect(abandonedPartials(partial, { id: "0000000a" }, name(2))).toEqual([]);
});

test("a second backup within one second begins no new series", () => {
  const [cluster, now] = [{ id: "0000000a" }, new Date(Date.UTC(2030, 0))];
  const name = backupName(cluster, now, []);
  expect([name, backupName(cluster, now, [name])]).toEqual(
    Array(2).fill("kubun-0000000a-20300101T000000Z.backup"),
  );
});
