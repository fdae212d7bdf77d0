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
  const lists = (["closed", "sockets", "relayedPorts", "relayedEndpoints"] as const).map((name) => [
    name,
    texts(model[name].filter(({ port }) => port === 7000))
      .join()
      .replaceAll(":7000", ""),
  ]);
  return Object.fromEntries(lists.filter(([, addresses]) => addresses));
}

const MACHINE = "192.0.2.1";
const NODE = "10.244.0.1";
const BOTH = `${NODE},${MACHINE}`;
const relayed = { access: "relayed", yields: true } as const;

test.each<[string, Partial<Listener>, Record<string, string>]>([
  ["authenticates", {}, { closed: NODE, sockets: BOTH }],
  ["does so on the node's address", { address: NODE }, { closed: NODE, sockets: NODE }],
  ["does so on the machine's address", { address: MACHINE }, { sockets: MACHINE }],
  ["does not authenticate", { access: "closed" }, { closed: BOTH, sockets: BOTH }],
  ["may listen later", { yields: true }, {}],
  ["is published", { access: "published", address: MACHINE }, { sockets: MACHINE }],
  ["is relayed", relayed, { relayedPorts: "*" }],
  [
    "is relayed on one address",
    { ...relayed, address: MACHINE },
    { sockets: MACHINE, relayedEndpoints: MACHINE },
  ],
  ["is relayed on an address of the other family", { ...relayed, address: "2001:db8::1" }, {}],
  ["is on 127.0.0.1", { ...relayed, address: "127.0.0.1" }, {}],
  ["is on ::1", { ...relayed, address: "::1" }, {}],
  ["is another machine's", { access: "closed", isRemote: true }, {}],
])("who reaches a socket that %s", (_, fields, expected) => {
  expect(listsWith(fields)).toEqual(expected);
});

test("a private cluster publishes nothing", () => {
  expect(listsWith(relayed, true)).toEqual({});
  expect(listsWith({ ...relayed, address: MACHINE }, true)).toEqual({ sockets: MACHINE });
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
  expect(
    modelOf({
      families: ["IPv6"],
      inside: ["10.244.0.0/16", "fd00::/64"],
      nodeAddresses: [NODE, "fd00::1"],
    }),
  ).toMatchObject({
    nodeAddresses: ["fd00::1/128"],
    inside: ["fd00::/64"],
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
