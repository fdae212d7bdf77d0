import { expect, test } from "bun:test";
import { controllerDescriptors } from "../../../controllers/table.ts";
import { type ChangeJson, isByPerson } from "./history.ts";

const deletionBy = (user?: string, more = {}): ChangeJson => ({
  type: "DELETED",
  time: "0",
  revision: "1",
  resource: "pods",
  user,
  ...more,
});
const inKubeSystem = (name: string): string => `system:serviceaccount:kube-system:${name}`;

test.each([
  "ann",
  "system:admin",
  "system:anonymous",
  "system:serviceaccount:ci:deploy-controller",
  inKubeSystem("admin-user"),
  inKubeSystem("default"),
  undefined,
])("a deletion by %s is shown by default", (user) => {
  expect(isByPerson(deletionBy(user))).toBe(true);
});

test("the control plane's changes are not, unless a person's tool has its credentials", () => {
  const accounts = Object.values(controllerDescriptors).flatMap(({ serviceAccount }) =>
    serviceAccount ? inKubeSystem(serviceAccount) : [],
  );
  const users = [...accounts, "system:node:a", "system:kube-scheduler", "system:apiserver"];
  expect(users.filter((user) => isByPerson(deletionBy(user)))).toEqual([]);
  expect(users.every((user) => isByPerson(deletionBy(user, { manager: "kubectl" })))).toBe(true);
});
