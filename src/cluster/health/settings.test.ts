import { expect, test } from "bun:test";
import { disabledControllerProblems } from "./settings.ts";

test.each<[string, string[]]>([
  ["*,-ttl", []],
  ["*,-deployment", ["deployment-controller"]],
  ["*,-endpointslice-controller", ["endpointslice-controller"]],
  ["deployment,replicaset,endpointslice", ["serviceaccount-controller"]],
])("--controllers=%s is shown as removing %j", (list, expected) => {
  const problems = disabledControllerProblems([`controllers=${list}`]);
  expect(problems.map(({ message }) => message.split(" ")[0])).toEqual(expected);
});
