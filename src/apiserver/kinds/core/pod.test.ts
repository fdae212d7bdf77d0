import { expect, test } from "bun:test";
import type * as core from "../../../api/gen/core/v1.ts";
import { defaultGates } from "../../../testing/default-version.ts";
import { pod } from "./pod.ts";

const container = (name: string, cpu: string, image = "i"): core.Container => ({
  name,
  image,
  resources: { requests: { cpu } },
});
const of = (...containers: core.Container[]): core.Pod => ({
  metadata: { name: "p" },
  spec: { containers, nodeName: "n" },
});

test("a resize takes only resources, and passes unknown containers on to validation", () => {
  const resize = (next: core.Pod) => {
    pod.subresources!.resize!.prepare!(
      next,
      of(container("a", "1"), container("b", "1")),
      defaultGates,
    );
    return next.spec;
  };
  expect(resize(of(container("a", "2", "other"), container("b", "1")))).toEqual(
    of(container("a", "2"), container("b", "1")).spec,
  );
  expect(
    resize(of(container("b", "1"), container("a", "1"))).containers.map((c) => c.name),
  ).toEqual(["b", "a"]);
  expect(resize(of(container("a", "1"))).containers).toHaveLength(1);
});
