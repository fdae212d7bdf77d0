import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import { lacks } from "../../../testing/needs.ts";
import type { Case } from "./testing/talker.ts";
import { calico, documents, type Host, Lab, node } from "./testing.ts";

const marker = "ff".repeat(16);
const message = (type: number, body: string) =>
  `${marker}${(19 + body.replaceAll(" ", "").length / 2).toString(16).padStart(4, "0")}0${type}${body.replaceAll(" ", "")}`;
const update = (attributes: string, nlri = "180a0505", withdrawn = "") => {
  const length = (text: string) =>
    (text.replaceAll(" ", "").length / 2).toString(16).padStart(4, "0");
  return message(2, `${length(withdrawn)}${withdrawn}${length(attributes)}${attributes}${nlri}`);
};
const [ORIGIN, PATH, HOP, PREF] = ["40010100", "400200", "4003040a090001", "40050400000064"];
const VALID = `${ORIGIN}${PATH}${HOP}${PREF}`;
const v6 = `800e1a 0002 01 10 fd09${"00".repeat(13)}01 00 20fd010000`;

const openings: Readonly<Record<string, [right: string, bytes: string]>> = {
  "marker of zeros": ["1/1", `${"00".repeat(16)}001d01`],
  "length of 18": ["1/2", `${marker}001201`],
  "unknown type": ["1/3", `${marker}001309`],
  "version 3": ["2/1", message(1, "03 fc00 005a 0a090105 00")],
  "wrong AS": ["2/2", message(1, "04 0009 005a 0a090105 00")],
  "identifier 0": ["2/3", message(1, "04 fc00 005a 00000000 00")],
  "hold time of a second": ["2/6", message(1, "04 fc00 0001 0a090105 00")],
};
const updates: Readonly<Record<string, [right: string, bytes: string]>> = {
  "nothing wrong": ["up", update(VALID)],
  "prefix of 33 bits": ["3/10", update(VALID, "210a05050000")],
  "attributes past the end": ["3/1", message(2, "0000 0040 40")],
  "unknown well-known attribute": ["3/2", update(`${VALID}40630100`)],
  "ORIGIN 9": ["up", update(`40010109${PATH}${HOP}${PREF}`)],
  "MULTI_EXIT_DISC of a byte": ["up", update(`${VALID}80040100`)],
  "COMMUNITIES of five bytes": ["up", update(`${VALID}c008050000000000`)],
  "MP_REACH_NLRI twice": ["3/1", update(`${ORIGIN}${PATH}${PREF}${v6}${v6}`, "")],
  OPEN: ["5/3", message(1, "04 fc00 005a 0a090105 00")],
};

describe.skipIf(lacks("root", "ip", "nsenter", "bird", "bgpd"))("malformed messages", () => {
  let lab: Lab;
  beforeAll(async () => {
    lab = await Lab.make(4);
  });
  afterAll(() => lab?.[Symbol.asyncDispose]());

  test("get the same NOTIFICATION as from other speakers", async () => {
    const [talker, ours, bird, frr] = lab.hosts as [Host, Host, Host, Host];
    const all = [
      ...Object.entries(openings).map(([name, [right, open]]) => ({ name, right, open })),
      ...Object.entries(updates).map(([name, [right, update]]) => ({ name, right, update })),
    ];
    const cases = all.map((c, i) => ({ ...c, from: `10.9.0.${100 + i}` }));
    for (const { from } of cases)
      await talker.run("ip", "address", "add", `${from}/24`, "dev", "eth0");
    const peers = cases.map(({ from }, i) =>
      calico("BGPPeer", `p${i}`, { peerIP: from, asNumber: 64_512 }),
    );
    ours.kubun(documents(node(ours, []), ...peers));
    bird.bird(
      "protocol bgp { local as 64512; neighbor range 10.9.0.0/24 as 64512; ipv4 { import all; }; ipv6 { import all; }; }",
    );
    const group = [
      "neighbor t peer-group",
      "neighbor t remote-as 64512",
      "bgp listen range 10.9.0.0/24 peer-group t",
    ].join("\n ");
    frr.frr(
      `router bgp 64512\n bgp router-id ${frr.address}\n ${group}\n address-family ipv6\n  neighbor t activate\n`,
    );
    const exchangeWith = async (host: Host) => {
      const output = await talker.run(
        process.execPath,
        join(import.meta.dir, "testing/talker.ts"),
        host.address,
        JSON.stringify(cases satisfies Case[]),
      );
      return JSON.parse(output) as string[];
    };
    const [ourAnswers, ...others] = (await Promise.all([ours, bird, frr].map(exchangeWith))) as [
      string[],
      string[],
      string[],
    ];
    expect(cases.map(({ name }, i) => [name, ourAnswers[i]])).toEqual(
      cases.map(({ name, right }) => [name, right]),
    );
    // Neither speaker implements all of RFC 7606 and RFC 4271, so matching one is enough.
    const outliers = cases.filter(
      (_, i) => !others.some((answers) => answers[i] === ourAnswers[i]),
    );
    expect(outliers.map(({ name }) => name)).toEqual([]);
  });
});
