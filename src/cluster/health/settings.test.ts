import { expect, test } from "bun:test";
import type { ClusterFile } from "../model/cluster-file.ts";
import { disabledControllerProblems } from "./settings.ts";

test.each<[string, string[]]>([
  ["*,-ttl", []],
  ["*,-deployment", ["deployment-controller"]],
  ["*,-endpointslice-controller", ["endpointslice-controller"]],
  ["deployment,replicaset,endpointslice", ["serviceaccount-controller"]],
])("--controllers=%s is shown as removing %j", (list, expected) => {
  const cluster = { controllerManagerArgs: [`controllers=${list}`] } as unknown as ClusterFile;
  const problems = disabledControllerProblems(cluster, []);
  expect(problems.map(({ message }) => message.split(" ")[0])).toEqual(expected);
});
