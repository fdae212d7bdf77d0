// test/e2e/console/console-applications.test.ts has the usual faults, on a real cluster.
import { expect, test } from "bun:test";
import { explain } from "../../../../api/rules/explain/explain.ts";
import { withCauses } from "../../../../api/rules/explain/explanation.ts";
import type { Observations } from "../../../../api/rules/explain/observations.ts";
import {
  app,
  object,
  observe,
  podSpec,
  podStatus,
} from "../../../../api/rules/explain/testing/objects.ts";
import { idOfRef } from "../../../../api/rules/references/objects.ts";
import { type Diagram, problemsAt } from "./diagram.ts";
import { draw } from "./draw.ts";
import { applicationsOf } from "./split.ts";

const needsSecret = podSpec({ envFrom: [{ secretRef: { name: "db" } }] });

const drawn = (observed: Observations): Diagram =>
  draw(
    observed,
    new Map(withCauses(explain(observed)).map((each) => [idOfRef(each.object), each])),
  );

test("a Secret that two workloads lack does not join their applications, and replicas count once", () => {
  const waiting = { reason: "CreateContainerConfigError", message: 'secret "db" not found' };
  const stuck = podStatus({ state: { waiting } });
  const objects = ["a", "b"].flatMap((name) => app(name, needsSecret, stuck, 2));
  const applications = applicationsOf(drawn(observe(objects)));
  expect(
    applications.map(({ boxes }) => boxes.map(({ ref, pods }) => pods?.length ?? ref.kind)),
  ).toEqual(Array(2).fill(["Service", "Deployment", 2, "Secret"]));
  expect(applications[0]!.boxes.flatMap(problemsAt)).toEqual([
    { verdict: "in progress", message: expect.stringContaining(waiting.message) },
  ]);
});

test.each(["/Secret", "/Pod", "apps/Deployment"])(
  "%s is unknown if it cannot be listed",
  (kind) => {
    const objects = [...app("a", needsSecret), object("v1", "Secret", "db", {})];
    const boxes = [...drawn(observe(objects, {}, kind)).boxes.values()];
    expect(boxes.flatMap(problemsAt)).toEqual([]);
    expect(boxes.flatMap(({ absence }) => absence ?? [])).toEqual(["unknown"]);
  },
);
