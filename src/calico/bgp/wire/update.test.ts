import { expect, test } from "bun:test";
import type { Attributes } from "../model/attributes.ts";
import { BgpError } from "../model/notification.ts";
import { HEADER_LENGTH } from "./frame.ts";
import type { Session } from "./session.ts";
import { hex, prefixes, session, textsOf } from "./testing.ts";
import { decodeUpdate } from "./update.ts";
import { encodeAnnouncements, encodeWithdrawals, endOfRib } from "./writer.ts";

const full: Attributes = {
  origin: 1,
  nextHop: Uint8Array.of(10, 0, 0, 1),
  med: 5,
  localPref: 200,
  atomicAggregate: true,
  asPath: [
    { type: 2, ases: [4_200_000_000, 64_512] },
    { type: 1, ases: [1, 2] },
  ],
  aggregator: { as: 4_200_000_001, address: 0x0a000009 },
  communities: [0xfc000001, 0xffffff01],
  largeCommunities: [4_200_000_000, 1, 2],
  originatorId: 9,
  clusterList: [7, 8],
  extendedCommunities: hex("0002 fc00 00000001"),
  unrecognized: [{ flags: 0xe0, type: 200, value: hex("0102") }],
};

const bodies = (messages: readonly Uint8Array[] | undefined) =>
  messages!.map((m) => m.subarray(HEADER_LENGTH));

test("attributes arrive as they were sent, from speakers of two- and four-octet AS numbers", () => {
  for (const fourOctetAs of [true, false]) {
    const [body] = bodies(
      encodeAnnouncements(0, full, prefixes(["10.1.0.0/16"]), {
        fourOctetAs,
        addPathSend: new Set(),
      }),
    );
    const { announced, faults } = decodeUpdate(body!, session({ fourOctetAs }));
    expect([faults, announced[0]!.attributes]).toEqual([[], full]);
  }
});

test("as many prefixes as fit go into each message, in either family, with and without paths", () => {
  const lists = [
    Array.from({ length: 1200 }, (_, i) => `10.${i >> 8}.${i & 255}.0/24`),
    Array.from({ length: 1200 }, (_, i) => `fd00:${i.toString(16)}::/32`),
  ] as const;
  for (const family of [0, 1] as const) {
    const nextHop = family === 0 ? full.nextHop : new Uint8Array(16).fill(1);
    for (const path of [undefined, 7]) {
      const paths = new Set(path === undefined ? [] : [family]);
      const list = prefixes(lists[family], path);
      const encoded = bodies(
        encodeAnnouncements(family, { ...full, nextHop }, list, {
          fourOctetAs: true,
          addPathSend: paths,
        }),
      );
      const withdrawals = bodies(encodeWithdrawals(family, list));
      const read = (b: Uint8Array) => decodeUpdate(b, session({ addPathReceive: paths }));
      const decodedPrefixes = encoded.flatMap((b) =>
        read(b).announced.flatMap(({ nlri }) => textsOf(nlri)),
      );
      expect([decodedPrefixes.length, new Set(decodedPrefixes).size]).toEqual([1200, 1200]);
      expect(withdrawals.flatMap((b) => read(b).withdrawn.flatMap(textsOf))).toEqual(
        decodedPrefixes,
      );
      expect(
        Math.max(...[...encoded, ...withdrawals].map((b) => b.length + HEADER_LENGTH)),
      ).toBeLessThanOrEqual(4096);
    }
  }
});

test("End-of-RIB is a separate message", () => {
  for (const family of [0, 1] as const)
    expect(decodeUpdate(endOfRib(family).subarray(HEADER_LENGTH), session()).endOfRib).toBe(family);
});

const ORIGIN = "40 01 01 00";
const PATH = "40 02 06 02 01 0000fc01";
const HOP = "40 03 04 0a000001";
const VALID = `${ORIGIN} ${PATH} ${HOP}`;

const update = (attributes: string, nlri = "08 0a", withdrawn = "") => {
  const length = (text: string) => hex(text).length.toString(16).padStart(4, "0");
  return hex(`${length(withdrawn)} ${withdrawn} ${length(attributes)} ${attributes} ${nlri}`);
};

/** Describes the announced and withdrawn routes, or the session's error. */
function outcome(body: Uint8Array, s: Session = session()): string {
  try {
    const { announced, withdrawn } = decodeUpdate(body, s);
    const [reachable, withdrawals] = [
      announced.flatMap(({ nlri }) => textsOf(nlri)),
      withdrawn.flatMap(textsOf),
    ];
    return [...reachable.map((t) => `+${t}`), ...withdrawals.map((t) => `-${t}`)].join(" ");
  } catch (error) {
    if (!(error instanceof BgpError)) throw error;
    return `reset ${error.notification.code}/${error.notification.subcode}`;
  }
}

test("each fault in an UPDATE has the effect that RFC 7606 gives it", () => {
  const external = session({ internal: false });
  const v6 = (hop: string, nlri: string) =>
    `80 0e ${(hex(hop).length + hex(nlri).length + 5).toString(16).padStart(2, "0")} 0002 01 ${hex(hop).length.toString(16).padStart(2, "0")} ${hop} 00 ${nlri}`;
  const global = `fd00${"00".repeat(13)}01`;
  const cases: [string, Uint8Array, string, Session?][] = [
    ["nothing wrong", update(VALID), "+10/8"],
    ["withdrawn routes past the end", hex("0005 0000"), "reset 3/1"],
    ["attributes past the end", hex("0000 0009 00"), "reset 3/1"],
    ["prefix of 33 bits", update(VALID, "21 0a00000000"), "reset 3/10"],
    ["half a prefix", update(VALID, "10 0a"), "reset 3/10"],
    ["withdrawn prefix of 33 bits", update(VALID, "", "21 0a00000000"), "reset 3/10"],
    ["attribute past the end of the list", update(`${VALID} 80 04 09 00`), "-10/8"],
    ["a byte after the last attribute", update(`${VALID} 80`), "-10/8"],
    ["no ORIGIN", update(`${PATH} ${HOP}`), "-10/8"],
    ["no AS_PATH", update(`${ORIGIN} ${HOP}`), "-10/8"],
    ["no NEXT_HOP", update(`${ORIGIN} ${PATH}`), "-10/8"],
    ["ORIGIN 3", update(`40 01 01 03 ${PATH} ${HOP}`), "-10/8"],
    ["ORIGIN of two bytes", update(`40 01 02 0000 ${PATH} ${HOP}`), "-10/8"],
    ["ORIGIN that is optional", update(`c0 01 01 00 ${PATH} ${HOP}`), "-10/8"],
    [
      "AS_PATH with an unknown segment",
      update(`${ORIGIN} 40 02 06 09 01 0000fc01 ${HOP}`),
      "-10/8",
    ],
    ["AS_PATH with an empty segment", update(`${ORIGIN} 40 02 02 02 00 ${HOP}`), "-10/8"],
    ["AS_PATH with half a segment", update(`${ORIGIN} 40 02 04 02 01 0000 ${HOP}`), "-10/8"],
    ["AS 0", update(`${ORIGIN} 40 02 06 02 01 00000000 ${HOP}`), "-10/8"],
    ["NEXT_HOP of three bytes", update(`${ORIGIN} ${PATH} 40 03 03 0a0000`), "-10/8"],
    ["NEXT_HOP 0.0.0.0", update(`${ORIGIN} ${PATH} 40 03 04 00000000`), "-10/8"],
    ["NEXT_HOP 224.0.0.1", update(`${ORIGIN} ${PATH} 40 03 04 e0000001`), "-10/8"],
    ["MULTI_EXIT_DISC of one byte", update(`${VALID} 80 04 01 00`), "-10/8"],
    ["LOCAL_PREF of one byte", update(`${VALID} 40 05 01 00`), "-10/8"],
    ["LOCAL_PREF of one byte, from another AS", update(`${VALID} 40 05 01 00`), "+10/8", external],
    ["ATOMIC_AGGREGATE with a value", update(`${VALID} 40 06 01 00`), "+10/8"],
    ["AGGREGATOR of one byte", update(`${VALID} c0 07 01 00`), "+10/8"],
    ["COMMUNITIES of five bytes", update(`${VALID} c0 08 05 0000000000`), "-10/8"],
    ["COMMUNITIES without any", update(`${VALID} c0 08 00`), "-10/8"],
    ["ORIGINATOR_ID of one byte", update(`${VALID} 80 09 01 00`), "-10/8"],
    [
      "ORIGINATOR_ID of one byte, from another AS",
      update(`${VALID} 80 09 01 00`),
      "+10/8",
      external,
    ],
    ["CLUSTER_LIST of one byte", update(`${VALID} 80 0a 01 00`), "-10/8"],
    ["EXTENDED_COMMUNITIES of four bytes", update(`${VALID} c0 10 04 00000000`), "-10/8"],
    ["LARGE_COMMUNITY of four bytes", update(`${VALID} c0 20 04 00000000`), "-10/8"],
    ["an attribute twice", update(`${VALID} 40 01 01 03`), "+10/8"],
    ["unknown and well-known", update(`${VALID} 40 63 01 00`), "reset 3/2"],
    ["unknown and optional", update(`${VALID} 80 63 01 00`), "+10/8"],
    ["an error in an UPDATE without routes", update("40 01 01 03", ""), "reset 3/1"],
    ["IPv6", update(`${ORIGIN} ${PATH} ${v6(global, "10 fd01")}`, ""), "+253.1/16"],
    [
      "IPv6 with a next hop of five bytes",
      update(`${ORIGIN} ${PATH} ${v6("0102030405", "10 fd01")}`, ""),
      "reset 3/9",
    ],
    [
      "IPv6 with a prefix of 129 bits",
      update(`${ORIGIN} ${PATH} ${v6(global, `81${"00".repeat(17)}`)}`, ""),
      "reset 3/9",
    ],
    [
      "MP_REACH_NLRI twice",
      update(`${ORIGIN} ${PATH} ${v6(global, "10 fd01")} ${v6(global, "10 fd01")}`, ""),
      "reset 3/1",
    ],
    ["MP_UNREACH_NLRI of two bytes", update("80 0f 02 0002", ""), "reset 3/9"],
    [
      "a family that is not exchanged",
      update(`${ORIGIN} ${PATH} ${v6(global, "10 fd01")}`, ""),
      "",
      session({ families: new Set([0]) }),
    ],
  ];
  const found = cases.map(([name, body, , s]) => [name, outcome(body, s)]);
  expect(found).toEqual(cases.map(([name, , expected]) => [name, expected]));
});

test("AS4_PATH restores four-octet AS numbers", () => {
  const old = session({ fourOctetAs: false });
  const decodePath = (path: string, as4: string, more = "") =>
    decodeUpdate(update(`${ORIGIN} ${path} ${HOP} ${as4} ${more}`), old).announced[0]!.attributes
      .asPath;
  const as4 = "c0 11 06 02 01 fa56ea00";
  expect(decodePath("40 02 06 02 02 fc01 5ba0", as4)).toEqual([
    { type: 2, ases: [64_513, 4_200_000_000] },
  ]);
  // An AS4_PATH that is longer than the AS_PATH is ignored.
  expect(decodePath("40 02 04 02 01 5ba0", "c0 11 0a 02 02 fa56ea00 fa56ea01")).toEqual([
    { type: 2, ases: [23_456] },
  ]);
  // It is also ignored if a two-octet speaker aggregated the route.
  expect(decodePath("40 02 04 02 01 5ba0", as4, "c0 07 06 fc01 0a000001")).toEqual([
    { type: 2, ases: [23_456] },
  ]);
});
