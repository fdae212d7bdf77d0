import { expect, test } from "bun:test";
import { editFlag } from "../../cmd/cluster/up/list-flags.ts";
import { type SpecValues, specSettings } from "../model/spec.ts";
import { specFromValues } from "../model/spec-values.ts";
import { resetLines, settingChanges } from "./describe.ts";
import { editBetween, editedLists, itemsOf, type ListEdits } from "./lists.ts";

test.each<[keyof ListEdits, SpecValues[keyof ListEdits], string[], unknown]>([
  [
    "apiServerArgs",
    ["anonymous-auth=false"],
    ["event-ttl=2h"],
    ["anonymous-auth=false", "event-ttl=2h"],
  ],
  ["apiServerArgs", ["a=1", "b=2", "a=3"], ["a=4", "a=5"], ["b=2", "a=4", "a=5"]],
  ["kubeletArgs", ["max-pods=5", "b"], ["--max_pods-"], ["b"]],
  ["kubeletArgs", ["a=1"], ["b=x,y-"], ["a=1", "b=x,y-"]],
  ["kubeletArgs", ["a=1"], ["", "b=2"], ["b=2"]],
  ["disable", ["console", "dns"], ["gateway,dns-"], ["console", "gateway"]],
  ["tlsSans", ["a.test"], ["B.test"], ["a.test", "b.test"]],
  ["featureGates", { A: true, B: false }, ["C=t,A-"], { B: false, C: true }],
  ["featureGates", { A: true }, [""], {}],
])("%s %j with the flags %j becomes %j", (key, saved, texts, expected) => {
  const edit = texts.flatMap(editFlag(specSettings[key]).parse);
  expect(editedLists({ [key]: saved }, { [key]: edit })).toEqual({ [key]: expected });
  const shortest = editBetween(itemsOf(saved), itemsOf(expected));
  expect(editedLists({ [key]: saved }, { [key]: shortest })).toEqual({ [key]: expected });
});

test("a change has its old value, and is a reset if something that was set goes away", () => {
  const before = specFromValues({
    backupSchedule: "0 * * * *",
    apiServerArgs: ["anonymous-auth=false"],
    mtu: 1400,
  });
  const after = specFromValues({ apiServerArgs: ["event-ttl=2h"], mtu: 1300, registry: true });
  expect(settingChanges(before, after).map(({ text }) => text)).toEqual([
    "--mtu: 1400 -> 1300",
    "--apiserver-arg: anonymous-auth=false -> (none)",
    "--apiserver-arg: (none) -> event-ttl=2h",
    "--registry: false (default) -> true",
    '--backup-schedule: "0 * * * *" -> (none)',
  ]);
  expect(resetLines(before, after)).toEqual([
    "changing --apiserver-arg: anonymous-auth=false -> (none)",
    'changing --backup-schedule: "0 * * * *" -> (none)',
  ]);
});

test("a cluster without a node has no change of its runtime", () => {
  const changes = settingChanges(specFromValues({}), specFromValues({ controlPlaneOnly: true }));
  expect(changes.map(({ text }) => text)).toEqual([
    "--control-plane-only: false (default) -> true",
  ]);
});
