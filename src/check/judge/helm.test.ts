import { expect, test } from "bun:test";
import { object } from "../testing.ts";
import { helmProblems } from "./helm.ts";

test("a template that fails only in the cluster is named with its line", () => {
  const message = "execution error at (db/templates/secret.yaml:17:24): the old password is needed";
  expect(helmProblems(message, "charts/db", [])).toEqual([
    {
      severity: "error",
      place: { file: "charts/db/templates/secret.yaml", line: 17 },
      message: "the old password is needed",
    },
  ]);
});

test("an object that Helm does not own is named", () => {
  const conflict = "exists and cannot be imported into the current release";
  const message = `unable to continue with install: ServiceAccount "default" in namespace "a" ${conflict}: invalid ownership metadata`;
  const manifests = [{ object: object("v1/ServiceAccount", "default"), file: "account.yaml" }];
  expect(helmProblems(message, ".", manifests)).toMatchObject([
    { object: { kind: "ServiceAccount", name: "default" }, message: conflict },
  ]);
});
