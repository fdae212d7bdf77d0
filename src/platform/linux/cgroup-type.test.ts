import { expect, test } from "bun:test";
import { type GroupState, whyNoPodCgroups } from "./cgroup-type.ts";

const usual: GroupState = {
  type: "domain",
  hasThreadedChild: false,
  hasForeignProcess: false,
  maxDepth: Number.POSITIVE_INFINITY,
  maxDescendants: Number.POSITIVE_INFINITY,
};

test.each<Partial<GroupState>>([
  {},
  { type: "domain threaded" },
  { maxDepth: 8, maxDescendants: 32 },
])("pods get cgroups below a group with %j", (state) => {
  expect(whyNoPodCgroups({ ...usual, ...state })).toBeUndefined();
});

test.each<[Partial<GroupState>, string]>([
  [{ type: "threaded" }, "type threaded"],
  [{ type: "domain invalid" }, "type domain invalid"],
  [{ type: "domain threaded", hasThreadedChild: true }, "threaded child"],
  [{ hasForeignProcess: true }, "outside this PID namespace"],
  [{ maxDepth: 7 }, "cgroup.max.depth 7"],
  [{ maxDescendants: 31 }, "cgroup.max.descendants 31"],
])("pods get none below a group with %j", (state, reason) => {
  expect(whyNoPodCgroups({ ...usual, ...state })).toContain(reason);
});
