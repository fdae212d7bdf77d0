import { expect, test } from "bun:test";
import { rulesOf } from "../config/filters.ts";
import { IPV4 } from "../model/family.ts";
import { Filter } from "../policy/filter.ts";
import { neighbor, ownRoute, Simulation } from "../testing.ts";
import { runCommand } from "./commands.ts";

/** Runs commands on a node whose peer "up" has three routes, and whose peer "down" is absent. */
function start(): (command: string) => string {
  const network = new Simulation(1);
  const filter = new Filter(
    rulesOf(
      { metadata: {}, spec: { importV4: [{ action: "Reject", cidr: "10.2.1.0/24" }] } },
      IPV4,
      "import",
    ),
  );
  const { speaker } = network.add("10.0.0.1", {
    neighbors: [
      neighbor("10.0.0.2", { name: "up", import: [filter, filter] }),
      neighbor("10.0.0.3", { name: "down" }),
    ],
    routes: [ownRoute("10.1.0.0/16")],
  });
  network.add("10.0.0.2", {
    neighbors: [neighbor("10.0.0.1")],
    routes: ["10.1.0.0/16", "10.2.0.0/16", "10.2.1.0/24"].map((cidr) => ownRoute(cidr)),
  });
  network.run(5000);
  const failed: [string, string][] = [["broken", "no password"]];
  const context = {
    speaker,
    timeOrigin: 0,
    now: () => network.now,
    scheduleWork() {},
    failedPeers: () => failed,
    bfdSessions: () => [],
  };
  return (command) =>
    Array.from(runCommand(context, command), ({ text }) =>
      text
        .replace(/ \d\d:[\d:.]+/, "")
        .replace(/\s+/g, " ")
        .trim(),
    )
      .join("\n")
      .trim();
}

const TABLE = "Table master4:";
const OWN = "10.1.0.0/16 blackhole [static1] * (200)";
const SECOND = "unicast [up] (100) [i]\nvia 10.0.0.2 on eth0";
const LEARNED = "10.2.0.0/16 unicast [up] * (100) [i]\nvia 10.0.0.2 on eth0";
const NO_IPV6 = "0 of 0 routes for 0 networks in table master6";

test.each([
  ["", [TABLE, OWN, SECOND, LEARNED]],
  ["primary", [TABLE, OWN, LEARNED]],
  ["protocol up", [TABLE, `10.1.0.0/16 ${SECOND}`, LEARNED]],
  ["export up primary", [TABLE, OWN]],
  ["filtered", [TABLE, `10.2.1.0/24 ${SECOND}`]],
  ["10.2.0.0/16", [TABLE, LEARNED]],
  ["10.2.0.0/17", []],
  ["for 10.2.1.1", [TABLE, LEARNED]],
  ["for fd00::1", ["Network not found"]],
  ["10.1.0.0/16 primary all", [TABLE, OWN, "Type: static univ"]],
  ["count", ["3 of 3 routes for 2 networks in table master4", NO_IPV6]],
  ["primary count", ["2 of 2 routes for 2 networks in table master4", NO_IPV6]],
  ["for", ["syntax error, unexpected end of the command"]],
  ["x", ["syntax error, unexpected x"]],
  ["protocol x", ["x is not a protocol"]],
])("show route %s", (words, lines) => {
  expect(start()(`show route ${words}`)).toBe(lines.join("\n"));
});

test.each([
  [
    "show protocols",
    /Info\nup BGP --- up Established\ndown BGP --- start .*\nbroken .* no password$/,
  ],
  ["show protocols all up", /Local AS: 64512\nNeighbor ID: 10.0.0.2\n.* preferred$/s],
  ["show protocols all down", /Local AS: 64512(\nLast error: .*)?$/],
  [
    "show route all 10.2.0.0/16",
    /BGP.origin: IGP\nBGP.as_path:\nBGP.next_hop: 10.0.0.2\nBGP.local_pref: 100$/,
  ],
  ["show bfd sessions", /^bfd1:/],
  ["show bfd", /^syntax error/],
  ["disable", /^syntax error/],
  ["other", /the commands are/],
])("%s", (command, output) => {
  expect(start()(command)).toMatch(output);
});

test("a disabled peer is shown as down", () => {
  const run = start();
  expect(run("disable up")).toBe("up: disabled");
  expect(run("show protocols up")).toContain("up BGP --- down");
});
