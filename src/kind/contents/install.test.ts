import { expect, test } from "bun:test";
import type { UnstructuredObject } from "../../cluster/addons/objects.ts";
import { defaultCorefile } from "../../dns/corefile/default.ts";
import { configMap, type Manifest } from "../kubeadm/objects.ts";
import { upgradeOf } from "./install.ts";

const DOMAIN = "cluster.local";

const upgrade = (desired: Manifest, live: object): object | undefined =>
  upgradeOf(desired, live as UnstructuredObject, DOMAIN);

test("an earlier release's Corefile becomes kubeadm's, unless the user has edited it", () => {
  const desired = configMap("coredns", { Corefile: "kubeadm's" });
  const usual = { data: { Corefile: defaultCorefile(DOMAIN) } };
  expect(upgrade(desired, usual)).toMatchObject({ data: desired.data });
  expect(upgrade(desired, { data: { Corefile: "own" } })).not.toHaveProperty("data");
});

test("kube-dns gets the selector of the pods, unless it leads to a server of the user's", () => {
  const spec = { selector: { "k8s-app": "kube-dns" }, ports: [] };
  const desired = { apiVersion: "v1", kind: "Service", metadata: { name: "kube-dns" }, spec };
  expect(upgrade(desired, { spec: {} })).toMatchObject({ spec });
  expect(upgrade(desired, { spec: { selector: { app: "own" } } })).toBeUndefined();
});

test("a user's Deployment with an add-on's name is left alone", () => {
  const desired = { apiVersion: "apps/v1", kind: "Deployment", metadata: { name: "coredns" } };
  expect(upgrade(desired, { spec: {} })).toBeUndefined();
});
