import { expect, test } from "bun:test";
import { clusterTitle } from "./cluster-title.ts";

test("the title of a cluster without a name says what its ID is", () => {
  expect(clusterTitle("1691ae45")).toBe("Cluster 1691ae45");
});

test("a name, a context or an address is the title as it is", () => {
  for (const name of ["dev", "cafe", "kind-1691ae45", "127.0.0.1:6443"])
    expect(clusterTitle(name)).toBe(name);
});
