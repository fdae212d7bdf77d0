import { expect, test } from "bun:test";
import { mergeStates } from "./model.ts";
import type { Endpoint, Listener } from "./ports.ts";
import { modelOf, state, tcp } from "./testing.ts";

const texts = (list: readonly (Omit<Endpoint, "ip"> & { ip?: string })[]): string[] =>
  list.map(({ ip = "*", port }) => `${ip}:${port}`);

/** The model's lists that have a listener's port, each with the addresses that it has it on. */
function listsWith(fields: Partial<Listener>, isPrivate = false): Record<string, string> {
  const listeners = [{ owner: "a component", protocol: "tcp", port: 7000, ...fields }];
  const model = modelOf({ listeners, isPrivate });
  const lists = (["closed", "ownPorts", "publicPorts", "publicEndpoints"] as const).map((name) => [
    name,
    texts(model[name].filter(({ port }) => port === 7000))
      .join()
      .replaceAll(":7000", ""),
  ]);
  return Object.fromEntries(lists.filter(([, addresses]) => addresses));
}

const MACHINE = "192.0.2.1";
const NODE = "10.244.0.1";
const published = { others: "anyone", yields: true } as const;

test.each<[string, Partial<Listener>, Record<string, string>]>([
  ["authenticates", {}, { closed: NODE, ownPorts: "*" }],
  ["does so on the node's address", { address: NODE }, { closed: NODE, ownPorts: "*" }],
  ["does so on the machine's address", { address: MACHINE }, { ownPorts: "*" }],
  ["does not authenticate", { others: "nobody" }, { closed: `${NODE},${MACHINE}`, ownPorts: "*" }],
  [
    "does not, on the machine's address",
    { others: "nobody", address: MACHINE },
    { closed: MACHINE, ownPorts: "*" },
  ],
  ["is published", published, { ownPorts: "*", publicPorts: "*" }],
  [
    "is published on one address",
    { ...published, address: MACHINE },
    { ownPorts: "*", publicEndpoints: MACHINE },
  ],
  [
    "is published on an address of the other family",
    { ...published, address: "2001:db8::1" },
    { ownPorts: "*" },
  ],
  ["is on 127.0.0.1", { ...published, address: "127.0.0.1" }, {}],
  ["is on ::1", { ...published, address: "::1" }, {}],
  ["is another machine's", { others: "nobody", isRemote: true }, {}],
])("who reaches a socket that %s", (_, fields, expected) => {
  expect(listsWith(fields)).toEqual(expected);
});

test("a private cluster publishes nothing", () => {
  for (const address of [undefined, MACHINE])
    expect(listsWith({ ...published, address }, true)).toEqual({ ownPorts: "*" });
  const changes = { state: { published: [tcp(MACHINE, 80)] } };
  expect(modelOf(changes).published).toEqual([tcp(MACHINE, 80)]);
  expect(modelOf({ ...changes, isPrivate: true }).published).toEqual([]);
});

test("each source and range keeps its role, sorted and without overlaps", () => {
  const model = modelOf({
    revokedSources: ["198.51.100.0/24", "2001:db8::/64"],
    state: { inside: ["10.244.3.0/24", "10.200.0.0/24"], exported: ["10.244.0.0/26"] },
  });
  expect(model).toMatchObject({
    inside: ["10.200.0.0/24", "10.244.0.0/16", "10.96.0.0/12"],
    overlapped: ["10.100.0.5/32", "10.244.5.1/32"],
    exported: ["10.244.0.0/26"],
    nodeAddresses: ["10.244.0.1/32"],
    peers: ["192.0.2.2/32"],
    allowed: ["203.0.113.0/24"],
    revoked: ["198.51.100.0/24"],
  });
  expect(texts(model.endpoints)).toEqual([`${NODE}:5353`, `${MACHINE}:5432`]);
});

test("an IPv6 model has only IPv6 addresses, each as a /128", () => {
  expect(modelOf({ families: ["IPv6"], nodeAddresses: [NODE, "fd00::1"] })).toMatchObject({
    nodeAddresses: ["fd00::1/128"],
    inside: [],
    peers: [],
    closed: [tcp("fd00::1", 10249), tcp("fd00::1", 6443)],
  });
});

test("the state has what each source of objects reports", () => {
  const full = { ...state, published: [tcp(MACHINE, 80)], exported: ["10.244.0.0/26"] };
  const parts = Object.entries(full).map(([key, list]): object => ({ [key]: list }));
  expect(mergeStates(parts)).toEqual(full);
  expect(mergeStates([{ inside: ["a"] }, { inside: ["b"] }]).inside).toEqual(["a", "b"]);
});
