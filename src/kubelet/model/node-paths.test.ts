import { expect, test } from "bun:test";
import { NodePaths } from "./node-paths.ts";

const paths = new NodePaths([
  { wellKnownPath: "/var/lib/kubelet", perNodePath: "/data/kubelet" },
  { wellKnownPath: "/var/log/pods", perNodePath: "/data/kubelet/logs" },
]);

test.each([
  ["/var/lib/kubelet", "/data/kubelet"],
  ["/var/lib/kubelet/", "/data/kubelet"],
  ["/var//lib/./kubelet/plugins/x", "/data/kubelet/plugins/x"],
  ["/var/lib/kubelet-old", "/var/lib/kubelet-old"],
  ["/var/lib", "/var/lib"],
  ["/data/kubelet/pods", "/data/kubelet/pods"],
])("%s is at %s", (named, actual) => {
  expect(paths.toPerNodePath(named)).toBe(actual);
});

test("a path has the usual name of the innermost directory that it is in", () => {
  expect(
    ["/data/kubelet/logs/a/0.log", "/data/kubelet/pods", "/data"].map((path) =>
      paths.toWellKnownPath(path),
    ),
  ).toEqual(["/var/log/pods/a/0.log", "/var/lib/kubelet/pods", "/data"]);
});

test("a directory of the machine contains the usual paths below it", () => {
  const below = (dir: string) => paths.mappingsBelow(dir).map(({ wellKnownPath }) => wellKnownPath);
  expect(below("/")).toEqual(["/var/lib/kubelet", "/var/log/pods"]);
  expect(below("/var/log/")).toEqual(["/var/log/pods"]);
  expect([below("/var/log/pods"), below("/var/lo")]).toEqual([[], []]);
});

test("a data directory below a usual path is not translated twice", () => {
  const nested = new NodePaths([
    { wellKnownPath: "/var/lib/kubelet", perNodePath: "/var/lib/kubelet/node/kubelet" },
  ]);
  expect(nested.toPerNodePath("/var/lib/kubelet/node/kubelet/pods")).toBe(
    "/var/lib/kubelet/node/kubelet/pods",
  );
});
