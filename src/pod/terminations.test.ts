import { expect, test } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { newTerminations } from "./terminations.ts";

const run = (restartCount: number, exitCode?: number, name = "c"): coreV1.ContainerStatus => ({
  name,
  image: "",
  imageID: "",
  ready: false,
  restartCount,
  state: exitCode === undefined ? { running: {} } : { terminated: { exitCode, reason: "Error" } },
});

test.each([
  ["a run that has ended", [run(0)], [run(0, 139)], ["139"]],
  ["a run that is first seen after its end", [], [run(0, 1)], ["1"]],
  ["an end that was reported before", [run(0, 1)], [run(0, 1)], []],
  ["the end of the next run", [run(0, 1)], [run(1, 2)], ["2"]],
  ["a run that goes on", [run(0, 1)], [run(1)], []],
  ["the end of another container", [run(0, 1)], [run(0, 1), run(0, 3, "d")], ["3"]],
])("kubelet_terminated_containers_total, for %s", (_, before, after, codes) => {
  const found = newTerminations({ containerStatuses: before }, { containerStatuses: after });
  expect(found.map(({ exit_code }) => exit_code)).toEqual(codes);
});

test("a termination names its container's type and its reason", () => {
  const status = { initContainerStatuses: [run(0, 1)], ephemeralContainerStatuses: [run(0, 2)] };
  expect(newTerminations(undefined, status)).toEqual([
    { container_type: "init_container", exit_code: "1", reason: "Error" },
    { container_type: "ephemeral_container", exit_code: "2", reason: "Error" },
  ]);
});
