import { describe, expect, test } from "bun:test";
import {
  BgpError,
  shutdownCommunicationOf,
  shutdownNotification,
  describe as words,
} from "../model/notification.ts";
import { decodeRouteRefresh, encodeRouteRefresh } from "./control-messages.ts";
import { frame, keepalive, type Message, MessageFramer, MessageType } from "./frame.ts";
import { decodeOpen, encodeOpen, type OpenMessage } from "./open.ts";
import { hex } from "./testing.ts";

/** Returns the NOTIFICATION that a call throws, or its result. */
function outcome(act: () => unknown): unknown {
  try {
    return act();
  } catch (error) {
    if (!(error instanceof BgpError)) throw error;
    const { code, subcode, data } = error.notification;
    return [code, subcode, Buffer.from(data).toString("hex")];
  }
}

const marker = "ff".repeat(16);

test("messages are reassembled from chunks of any size", () => {
  const stream = Buffer.concat([
    keepalive,
    frame(MessageType.notification, Uint8Array.of(6, 2)),
    keepalive,
  ]);
  for (let size = 1; size <= stream.length; size++) {
    const frames = new MessageFramer();
    const found: string[] = [];
    for (let at = 0; at < stream.length; at += size)
      frames.push(
        stream.subarray(at, at + size),
        ({ type, body }) => found.push(`${type}:${Buffer.from(body).toString("hex")}`) > 0,
      );
    expect(found).toEqual(["4:", "3:0602", "4:"]);
  }
});

test("headers that are wrong end the session with the codes of RFC 4271 section 6.1", () => {
  const cases: [string, string, unknown][] = [
    ["marker", `00${marker.slice(2)} 0013 04`, [1, 1, ""]],
    ["length below 19", `${marker} 0012 04`, [1, 2, "0012"]],
    ["length above 4096", `${marker} 1001 02`, [1, 2, "1001"]],
    ["KEEPALIVE with a body", `${marker} 0014 04 00`, [1, 2, "0014"]],
    ["OPEN that is too short", `${marker} 001c 01`, [1, 2, "001c"]],
    ["UPDATE that is too short", `${marker} 0016 02`, [1, 2, "0016"]],
    ["type", `${marker} 0013 09`, [1, 3, "09"]],
  ];
  const read = (text: string) => outcome(() => new MessageFramer().push(hex(text), () => true));
  expect(cases.map(([name, text]) => [name, read(text)])).toEqual(
    cases.map(([name, , expected]) => [name, expected]),
  );
});

const plain: OpenMessage = {
  as: 4_200_000_000,
  holdTime: 90,
  identifier: 0x0a000001,
  capabilities: {
    families: new Set([0, 1]),
    fourOctetAs: true,
    routeRefresh: true,
    extendedNextHop: true,
    gracefulRestart: { restarted: true, time: 120, families: new Map([[0, true]]) },
    addPath: new Map([[1, { send: true, receive: false }]]),
  },
};
const body = (message: Uint8Array): Uint8Array => {
  let found: Message | undefined;
  new MessageFramer().push(message, (m) => {
    found = m;
    return true;
  });
  return found!.body;
};

describe("OPEN", () => {
  test("round-trips all capabilities", () => {
    expect(decodeOpen(body(encodeOpen(plain)))).toEqual(plain);
  });

  test("without capabilities means IPv4 only", () => {
    const { as, capabilities } = decodeOpen(hex("04 fc00 005a 0a000001 00"));
    expect([as, [...capabilities.families], capabilities.fourOctetAs]).toEqual([
      64_512,
      [0],
      false,
    ]);
  });

  test("may have parameters of more than 255 bytes", () => {
    const capabilities = `4104 0000fc01 ${"4600".repeat(130)}`;
    const length = hex(capabilities).length;
    const parameter = `02 ${length.toString(16).padStart(4, "0")} ${capabilities}`;
    const whole = hex(parameter).length.toString(16).padStart(4, "0");
    expect(decodeOpen(hex(`04 fc00 005a 0a000001 ff ff ${whole} ${parameter}`)).as).toBe(0xfc01);
  });

  test("is refused with the codes of RFC 4271 section 6.2", () => {
    const cases: [string, string, unknown][] = [
      ["version 3", "03 fc00 005a 0a000001 00", [2, 1, "0004"]],
      ["identifier 0", "04 fc00 005a 00000000 00", [2, 3, ""]],
      ["hold time of 2 s", "04 fc00 0002 0a000001 00", [2, 6, ""]],
      ["authentication", "04 fc00 005a 0a000001 02 01 00", [2, 4, ""]],
      ["parameters that are longer than the message", "04 fc00 005a 0a000001 05 02 00", [2, 0, ""]],
      [
        "a capability that is longer than its parameter",
        "04 fc00 005a 0a000001 04 02 02 41 04",
        [2, 0, ""],
      ],
      ["half a capability", "04 fc00 005a 0a000001 03 02 01 41", [2, 0, ""]],
    ];
    expect(cases.map(([name, text]) => [name, outcome(() => decodeOpen(hex(text)))])).toEqual(
      cases.map(([name, , expected]) => [name, expected]),
    );
  });
});

test("ROUTE-REFRESH names a family, and one of another length is an error", () => {
  expect(decodeRouteRefresh(body(encodeRouteRefresh(1)))).toBe(1);
  expect(decodeRouteRefresh(hex("0001 01 01"))).toBeUndefined();
  expect(outcome(() => decodeRouteRefresh(hex("0001")))).toEqual([7, 1, `${marker}0015050001`]);
});

describe("a shutdown communication", () => {
  test("is cut at a character where it is too long", () => {
    const cease = shutdownNotification(2, "ü".repeat(200));
    expect([cease.data[0], shutdownCommunicationOf(cease)]).toEqual([254, "ü".repeat(127)]);
  });

  test("can't bring line breaks into a log", () => {
    expect(words(shutdownNotification(2, "bye\n\u001b[31mred"))).toBe(
      'Administrative shutdown ("bye [31mred")',
    );
  });
});
