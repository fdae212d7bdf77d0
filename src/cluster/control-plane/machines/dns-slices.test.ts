import { expect, test } from "bun:test";
import type * as discovery from "../../../api/gen/discovery/v1.ts";
import { dnsSlice } from "../../model/dns-slice.ts";
import { dnsSliceChanges } from "./dns-slices.ts";
import type { MachineRecord } from "./records.ts";

const at = (host: string) => ({ host, port: 5353 });
const record = (host: string, slice: string): MachineRecord => ({
  server: `https://${host}:6443`,
  endpoint: host,
  dns: { slice, ...at(host) },
});
const [first, second] = [record("10.0.0.1", "kube-dns"), record("10.0.0.2", "kube-dns-b")];
const both = new Map([
  ["a", first],
  ["b", second],
]);
const slices = [
  dnsSlice("kube-dns", at("10.0.0.1"), true),
  dnsSlice("kube-dns-b", at("10.0.0.2"), true),
] as const;
const none = { create: [], update: [], remove: [] };

const apiServers = (...hosts: string[]): discovery.EndpointSlice => ({
  metadata: { namespace: "default", name: "kubernetes" },
  addressType: "IPv4",
  endpoints: hosts.map((host) => ({ addresses: [host] })),
});

test("every machine gets a slice, once", () => {
  const alive = apiServers("10.0.0.1", "10.0.0.2");
  expect(dnsSliceChanges(both, [alive, slices[0]])).toEqual({ ...none, create: [slices[1]] });
  expect(dnsSliceChanges(both, [alive, ...slices])).toEqual(none);
});

test("the DNS server of a machine whose API server has lost its lease is not ready", () => {
  expect(dnsSliceChanges(both, [apiServers("10.0.0.2"), ...slices])).toEqual({
    ...none,
    update: [dnsSlice("kube-dns", at("10.0.0.1"), false)],
  });
});

test("slices of removed machines are deleted, the first machine's is emptied, and a user's is kept", () => {
  const users = {
    ...slices[1],
    metadata: {
      namespace: "kube-system",
      name: "mine",
      labels: { "kubernetes.io/service-name": "kube-dns" },
    },
  };
  expect(dnsSliceChanges(new Map(), [...slices, users])).toEqual({
    ...none,
    update: [{ ...slices[0], endpoints: [] }],
    remove: [slices[1]],
  });
});
