import { expect, test } from "bun:test";
import { ANY_NODE } from "../kubeadm/addons.ts";
import { localPathsOf } from "./local-path.ts";

test("a node has its own paths, or those for nodes that are not listed", () => {
  const nodePathMap = [
    { node: ANY_NODE, paths: ["/usual/"] },
    { node: "full", paths: [] },
  ];
  const config = JSON.stringify({ nodePathMap });
  expect([localPathsOf(config, "full"), localPathsOf(config, "other")]).toEqual([[], ["/usual"]]);
});

test("every node has the sharedFileSystemPath", () => {
  expect(localPathsOf('{"sharedFileSystemPath": "/all/", "nodePathMap": []}', "a")).toEqual([
    "/all",
  ]);
});

test.each([
  [{ nodePathMap: [{ node: "other", paths: ["data"] }] }, "path must start with /"],
  [{ sharedFileSystemPath: "shared" }, "path must start with /"],
  [{ sharedFileSystemPath: "/shared", nodePathMap: [{ node: "a" }] }, "both nodePathMap and"],
  [{ storageClassConfigs: {} }, "storageClassConfigs is not supported"],
])("%j is rejected", (config, message) => {
  expect(() => localPathsOf(JSON.stringify(config), "node")).toThrow(message);
});
