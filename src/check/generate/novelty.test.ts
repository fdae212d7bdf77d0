import { expect, test } from "bun:test";
import { parseFile } from "../plan/parse.ts";
import { deployment, fileOf, secret, type WorkloadOptions } from "../testing.ts";
import { type Release, traitsOf } from "./novelty.ts";

function release(version: string, options: WorkloadOptions = {}): Release {
  const web = deployment("web", { metadata: { labels: { chart: `web-${version}` } }, ...options });
  const manifests = parseFile(fileOf([web, secret("a")]), `${version}/a.yaml`);
  return { chart: { name: version, version }, manifests };
}

test("a case's traits are the fields that differ from the base's, but for the version", () => {
  const scaled = release("1.0.1", { spec: { replicas: 2 } });
  expect(traitsOf(release("1.0.1"), release("1.0.0"))).toEqual([]);
  expect(traitsOf(scaled, release("1.0.0"))).toEqual(["a.yaml Deployment.spec.replicas"]);
  expect(traitsOf(release("1.0.2"), scaled)).toEqual(["a.yaml Deployment.spec.replicas"]);
});

test("without a base, another image is new and another count is not", () => {
  const known = traitsOf(release("1.0.0"));
  expect(traitsOf(release("1.0.0", { spec: { replicas: 2 } }))).toEqual(known);
  expect(traitsOf(release("1.0.0", { container: { image: "other" } }))).not.toEqual(known);
});

test("a case that deletes an object is new after one that creates it", () => {
  const whole = release("1.0.0");
  const part = { ...whole, manifests: whole.manifests.slice(0, 1) };
  const known = traitsOf(whole, part);
  expect(traitsOf(part, whole)).toEqual([...known, "a.yaml Secret.kind deleted"]);
});
